//! `make publish`: pushes the images of `make image` to a registry, and writes the files of a release. It compiles
//! nothing (`docs/internals/releasing.md`).
//!
//! # Crash
//! Tags are set last, after every check and upload. A tag that has the same content already is no error, so an
//! interrupted run can be repeated.

mod components;
mod files;
mod index;
mod record;
mod registry;
mod sources;

use std::fs::{self, File};
use std::path::Path;

use anyhow::{Context, Result, bail, ensure};
use cargo_metadata::semver::Version;

use self::files::ReleaseFiles;
use self::index::Index;
pub(crate) use self::record::Build;
use self::record::Expected;
use self::registry::Repository;
use self::sources::Sources;
pub(crate) use self::sources::record_sources;
use crate::architecture::Architecture;
use crate::image::Image;
use crate::places::Places;
use crate::run::Profile;
use crate::tree::make_empty;
use crate::{VERSION, packages};

const LATEST: &str = "latest";
/// Each image, and the suffix of its repository.
const IMAGES: [(Image, &str); 2] = [(Image::Cairn, ""), (Image::CairnMinio, "-minio")];

const USAGE: &str = "usage: make publish TO=HOST/OWNER/NAME [TAG=vVERSION] [SOURCE=URL] [PROFILE=quick]";

struct Options {
    repository: Repository,
    /// The address of the sources, which the indexes name.
    source: Option<String>,
    profile: Profile,
}

impl Options {
    fn parse(arguments: &[String]) -> Result<Self> {
        let mut repository = None;
        let mut source = None;
        let mut profile = Profile::Release;
        for option in arguments.chunks(2) {
            match option {
                [flag, name] if flag == "--to" => repository = Some(Repository::parse(name)?),
                [flag, name] if flag == "--profile" => profile = Profile::parse(name)?,
                [flag, tag] if flag == "--tag" => ensure!(
                    tag.strip_prefix('v') == Some(VERSION),
                    "the tag is {tag:?}, but Cargo.toml has the version {VERSION}, whose tag is v{VERSION}"
                ),
                [flag, url] if flag == "--source" => {
                    let is_public = url.starts_with("https://") && !url.contains(['@', '?']);
                    ensure!(is_public, "SOURCE must begin with https://, and have neither a login nor a query");
                    source = Some(url.clone());
                }
                _ => bail!(USAGE),
            }
        }
        let repository = repository.context(USAGE)?;
        ensure!(
            matches!(profile, Profile::Release) || repository.is_on_this_machine(),
            "a build of the profile {} is only for a rehearsal with a registry on this machine",
            profile.name()
        );
        Ok(Self { repository, source, profile })
    }
}

pub(crate) fn publish(places: &Places, arguments: &[String]) -> Result<()> {
    let options = Options::parse(arguments)?;
    let expected = Expected::of(places, options.profile)?;
    let folder = places.cache.join("release");
    fs::create_dir_all(&folder).with_context(|| format!("cannot create {}", folder.display()))?;
    let lock = File::create(folder.join("lock"))?;
    lock.lock().context("cannot wait for another `make publish`")?;

    let scratch = folder.join("scratch");
    make_empty(&scratch)?;
    let mut files = ReleaseFiles::default();
    files.add_packages(places, &expected)?;
    let sources = Sources::read(places)?;
    let mut publications = Vec::new();
    for (image, suffix) in IMAGES {
        let index = join(places, &expected, image, &options, &scratch, &sources, &mut files)?;
        publications.push(Publication { repository: options.repository.with_suffix(suffix), index });
    }
    sources.add_to(&mut files);
    let names: String = publications.iter().map(|publication| publication.name(VERSION) + "\n").collect();
    files.add("images.txt", names.into());
    let unfinished = scratch.join("files");
    files.write(&unfinished)?;

    packages::ensure_skopeo()?;
    push(&publications)?;

    let finished = folder.join(VERSION);
    make_empty(&finished)?;
    fs::rename(&unfinished, &finished).with_context(|| format!("cannot write {}", finished.display()))?;
    println!("the files of the release are in {}", finished.display());
    Ok(fs::remove_dir_all(scratch)?)
}

/// Joins the archives of one image, and adds their lists of components to `files`.
fn join(
    places: &Places,
    expected: &Expected,
    image: Image,
    options: &Options,
    scratch: &Path,
    sources: &Sources,
    files: &mut ReleaseFiles,
) -> Result<Index> {
    let mut joined = index::Layout::new(scratch.join(image.name()))?;
    for architecture in Architecture::ALL {
        let archive = places.cache.join("image").join(image.archive(architecture));
        let built = expected.read(&archive, architecture, "image")?;
        sources.require_complete(architecture, &built)?;
        let digest = joined.add(&built.bytes)?;
        let list = components::of_image(image.name(), architecture, &digest, &built.record["components"]);
        files.add(&format!("{}-{VERSION}-image-{}.cdx.json", image.name(), architecture.name()), list);
    }
    joined.finish(&expected.commit, options.source.as_deref())
}

/// One image for all architectures, and the repository that gets it.
struct Publication {
    repository: Repository,
    index: Index,
}

impl Publication {
    fn name(&self, tag: &str) -> String {
        format!("{}:{tag}@{}", self.repository, self.index.digest)
    }

    /// Fails if the tag of the version exists, and points to something else.
    fn refuse_other_content(&self, published: Option<String>) -> Result<()> {
        match published {
            Some(digest) if digest != self.index.digest => bail!(
                "{}:{VERSION} is already published with other content ({digest}). Release a new version",
                self.repository
            ),
            _ => Ok(()),
        }
    }

    fn tag(&self, tag: &str) -> Result<()> {
        self.repository.tag(&self.index, tag)?;
        println!("tagged {}", self.name(tag));
        Ok(())
    }
}

fn push(publications: &[Publication]) -> Result<()> {
    // This first look only saves a needless upload. Some registries answer "denied" for a repository that does not
    // exist yet, so an error counts only at the second look, when the upload has created the repository.
    for publication in publications {
        publication.refuse_other_content(publication.repository.digest_of(VERSION).unwrap_or_default())?;
    }
    for publication in publications {
        publication.repository.upload(&publication.index)?;
        println!("uploaded {}@{}", publication.repository, publication.index.digest);
    }
    let version = Version::parse(VERSION)?;
    let mut newest = Vec::new();
    for publication in publications {
        publication.refuse_other_content(publication.repository.digest_of(VERSION)?)?;
        let latest = publication.repository.version_of(LATEST)?;
        match reason_to_keep_latest(&version, latest.as_deref()) {
            Some(reason) => println!("the tag {LATEST} of {} stays as it is: {reason}", publication.repository),
            None => newest.push(publication),
        }
    }
    publications.iter().try_for_each(|publication| publication.tag(VERSION))?;
    newest.into_iter().try_for_each(|publication| publication.tag(LATEST))
}

/// Returns why the tag `latest` must not move to `version`. `latest` is the version of its image, if the tag exists.
fn reason_to_keep_latest(version: &Version, latest: Option<&str>) -> Option<String> {
    if !version.pre.is_empty() {
        return Some(format!("{version} is a pre-release"));
    }
    match Version::parse(latest?) {
        Ok(latest) => (latest > *version).then(|| format!("it has the newer version {latest}")),
        Err(_) => Some("its image names no version, and may be newer".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn moves(version: &str, latest: Option<&str>) -> bool {
        reason_to_keep_latest(&Version::parse(version).unwrap(), latest).is_none()
    }

    #[test]
    fn latest_moves_only_forwards() {
        assert!(moves("0.3.0", None));
        assert!(moves("0.3.0", Some("0.3.0")));
        assert!(moves("0.3.0", Some("0.3.0-rc.1")));
        assert!(moves("0.10.0", Some("0.9.0")));
        assert!(!moves("0.9.1", Some("0.10.0")));
        assert!(!moves("0.3.0", Some("")));
    }

    #[test]
    fn latest_never_moves_to_a_pre_release() {
        assert!(!moves("0.4.0-rc.1", None));
        assert!(!moves("0.4.0-rc.1", Some("0.3.0")));
    }
}

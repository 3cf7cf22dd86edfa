//! Switches the process from the Unix user root to an ordinary user. MinIO's image runs as root, so volumes and TLS key
//! files from a MinIO installation often belong to root.

use std::ffi::OsStr;
use std::fs::{self, File, Metadata, OpenOptions};
use std::io::{self, ErrorKind};
use std::os::fd::IntoRawFd as _;
use std::os::unix::ffi::OsStrExt as _;
use std::os::unix::fs::{MetadataExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use cairn_config::ServerConfig;
use cairn_directories::{AUTO_BACKUPS, CLUSTER_KEY_FILE, FRAGMENTS, INDEX, METADATA, OWN_NAMES, ROWS, TEST_FILE};
use nix::unistd::{getegid, geteuid, getgroups, setegid, seteuid, setgid, setgroups, setuid};
use rustix::fs::{Access, AtFlags, CWD, MemfdFlags, Mode, accessat, memfd_create, mkdirat, openat, readlinkat};
use rustix::io::Errno;

use super::ownership::{HANDLE, Handover, Owner, visit_one};

/// The uid and gid of Cairn's images.
const CAIRN_ID: u32 = 65_532;

/// Maximum depth of links that point to other links. Linux has the same limit.
const LINK_DEPTH_MAX: u32 = 40;

const ADVICE: &str = "Start the container as a user who may write to the volume, for example with `user: \"1000\"`";

/// Lines for the log, which is not set up yet.
#[derive(Default)]
pub(super) struct Remarks {
    pub(super) changes: Vec<String>,
    pub(super) warnings: Vec<String>,
}

/// Gives the data directories to an ordinary user, and becomes that user permanently. TLS files that this user cannot
/// read are replaced with copies in memory. Does nothing unless the process runs as root.
pub(super) fn drop_root(config: &mut ServerConfig) -> Result<Remarks> {
    if !geteuid().is_root() {
        return Ok(Remarks::default());
    }
    let mut key_files = Vec::new();
    for path in config.s3.certificates.iter_mut().flat_map(|files| [&mut files.chain, &mut files.key]) {
        key_files.push((File::open(&path).with_context(|| format!("cannot read {}", path.display()))?, path));
    }
    let open = |path: &PathBuf| open_data(path).with_context(|| format!("cannot open {}. {ADVICE}", path.display()));
    let data = config.data.iter().map(open).collect::<Result<Vec<_>>>()?;
    let owner = owner_of(&data);
    if let Some(warning) = reason_to_stay_root(owner)? {
        return Ok(Remarks { changes: Vec::new(), warnings: vec![warning] });
    }
    let cannot_change = || format!("cannot change from root to uid {}. {ADVICE}", owner.uid);
    // Try the change first: without it, no file may get a new owner.
    leave_groups().and_then(|()| acting_as(owner, || ())).with_context(cannot_change)?;
    let mut remarks = hand_over_all(&data, &config.data, owner)?;
    setgid(owner.gid.into()).and_then(|()| setuid(owner.uid.into())).with_context(cannot_change)?;

    for (file, path) in key_files.into_iter().filter(|(_, path)| File::open(path).is_err()) {
        let warning = format!("uid {} cannot read {}: restart after renewing this file", owner.uid, path.display());
        remarks.warnings.push(warning);
        *path = copy_in_memory(file)?;
    }
    Ok(remarks)
}

/// Returns a warning if `owner` does not exist in the user namespace of this process, and its root is an ordinary user
/// outside. A rootless container without subordinate ids is such a case. Fails if its root is root outside too.
fn reason_to_stay_root(owner: Owner) -> Result<Option<String>> {
    let (Ok(users), Ok(groups)) = (fs::read_to_string("/proc/self/uid_map"), fs::read_to_string("/proc/self/gid_map"))
    else {
        return Ok(None);
    };
    if id_outside(&users, owner.uid).is_some() && id_outside(&groups, owner.gid).is_some() {
        return Ok(None);
    }
    let lack = format!("this user namespace lacks uid {} or gid {}", owner.uid, owner.gid);
    // The map tells only about the parent namespace, which may be nested too. This file belongs to the host's root.
    let is_ordinary = fs::metadata("/proc/sys/kernel/ostype").is_ok_and(|file| file.uid() != 0);
    match id_outside(&users, 0).filter(|_| is_ordinary) {
        None | Some(0) => bail!("cannot change from root, because {lack}. Map these ids. Or: {ADVICE}"),
        Some(uid) => Ok(Some(format!("{lack}, so the server stays its root, which is uid {uid} outside of it"))),
    }
}

/// Looks `id` up in the text of a `uid_map` or `gid_map`. Each line has a first id, its id outside, and a count.
fn id_outside(map: &str, id: u32) -> Option<u32> {
    map.lines().find_map(|line| {
        let numbers: Vec<u32> = line.split_whitespace().filter_map(|word| word.parse().ok()).collect();
        let [first, outside, count] = numbers[..] else { return None };
        outside.checked_add(id.checked_sub(first).filter(|offset| *offset < count)?)
    })
}

/// Leaves root's supplementary groups. A user namespace may forbid the call even if there are none.
fn leave_groups() -> nix::Result<()> {
    if getgroups()?.is_empty() { Ok(()) } else { setgroups(&[]) }
}

/// Does `work` with the rights of `owner`, and then becomes root again.
fn acting_as<T>(owner: Owner, work: impl FnOnce() -> T) -> nix::Result<T> {
    let uid = geteuid();
    let gid = getegid();
    setegid(owner.gid.into())?;
    let done = seteuid(owner.uid.into()).map(|()| work());
    seteuid(uid)?;
    setegid(gid)?;
    done
}

/// Hands all directories over. If `owner` cannot use one of them, all files get their earlier owners back, so that the
/// user who ran the server before still can.
fn hand_over_all(data: &[File], paths: &[PathBuf], owner: Owner) -> Result<Remarks> {
    let mut handover = Handover::default();
    let mut remarks = Remarks::default();
    let hand_over_one =
        |(directory, path): (&File, &PathBuf)| hand_over(&mut handover, directory, path, owner, &mut remarks);
    let Err(error) = data.iter().zip(paths).try_for_each(hand_over_one) else { return Ok(remarks) };
    for directory in data {
        handover.take_back(directory);
    }
    if handover.is_undone() {
        bail!("{error:#}. All files have the same owners as before");
    }
    bail!("{error:#}. Some files now belong to uid {}, and could not be given back", owner.uid)
}

/// Gives a directory of root to `owner`. If the file system refuses that, it is enough that `owner` can write there,
/// and a warning says so.
fn hand_over(
    handover: &mut Handover,
    directory: &File,
    path: &Path,
    owner: Owner,
    remarks: &mut Remarks,
) -> Result<()> {
    let uid = owner.uid;
    let shown = path.display();
    // A user who has already served from a folder of root does not become its owner: other users may share it.
    let is_in_use = uid != CAIRN_ID
        && earlier_user(directory).is_some_and(|earlier| earlier.uid() == uid)
        && !acting_as(owner, || try_using(directory, path))?.is_err_and(|error| is_denial(&error));
    let is_needed = directory.metadata()?.uid() == 0 && !is_in_use;
    let given = if is_needed { handover.give(directory, owner) } else { Ok(()) };
    let Err(refusal) = given else {
        acting_as(owner, || File::open(path))?.with_context(|| {
            format!(
                "the server must run as uid {uid} instead of root, and that user cannot reach {shown}. Let every user \
                 pass the folders above it (chmod o+x), or choose another directory"
            )
        })?;
        remarks
            .changes
            .extend(is_needed.then(|| format!("uid {uid} is the new owner of {shown} and of Cairn's files there")));
        return Ok(());
    };
    let refusal = format!("cannot make {shown} belong to uid {uid} (chown: {refusal})");
    let outcome = match acting_as(owner, || try_using(directory, path))? {
        Err(error) if is_denial(&error) => bail!(
            "{refusal}, and that user cannot write there ({error}). Let uid {uid} write to the folder and its files, \
             in the settings of the share or in the options of the mount (such as `uid={uid}`), or with \
             `chown -R {uid}`. Or: {ADVICE}"
        ),
        // The server copes with a full or failing device, and reports it.
        Err(error) => format!("{refusal}, and a test write as that user has failed: {error}"),
        Ok(None) => format!("{refusal}. That user can write there, so the server runs as it all the same"),
        Ok(Some(error)) => format!("{refusal}. The server runs as that user, who cannot write every file ({error})"),
    };
    remarks.warnings.push(outcome);
    Ok(())
}

fn is_denial(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem)
}

/// Fails unless this user can create a file in the directory and open it again, can write the stored data, and can read
/// the files of a start. Returns the error of any other file of Cairn that is not writable, such as a protected backup.
/// Only an attempt can tell: on a share, the owners and modes that `stat` shows need not be the ones that count.
fn try_using(directory: &File, path: &Path) -> io::Result<Option<io::Error>> {
    let reopen = |file: &Path| OpenOptions::new().read(true).write(true).open(file).map(drop);
    let file = path.join(TEST_FILE);
    let _ = fs::remove_file(&file);
    OpenOptions::new().write(true).create_new(true).mode(0o600).open(&file)?;
    let reopened = reopen(&file);
    let removed = fs::remove_file(&file);
    reopened.and(removed)?;
    let mut try_entry = |entry: &File, name: &Path| match entry.metadata()?.file_type() {
        kind if kind.is_file() && name == Path::new(CLUSTER_KEY_FILE) => File::open(path.join(name)).map(drop),
        kind if kind.is_file() => reopen(&path.join(name)),
        // A test file that a crash left in such a folder would stop a journal from opening. So only ask.
        kind if kind.is_dir() => Ok(accessat(CWD, path.join(name), Access::WRITE_OK, AtFlags::EACCESS)?),
        _ => Ok(()),
    };
    let mut tolerated = None;
    for name in OWN_NAMES {
        match visit_one(directory, name, &mut try_entry) {
            Err(error) if [FRAGMENTS, INDEX, METADATA, ROWS, CLUSTER_KEY_FILE].contains(name) => return Err(error),
            Err(_) if *name != AUTO_BACKUPS && File::open(path.join(name)).is_err_and(|error| is_denial(&error)) => {
                return Err(io::Error::new(ErrorKind::PermissionDenied, format!("{name} cannot be read")));
            }
            tried => tolerated = tolerated.or_else(|| tried.err()),
        }
    }
    Ok(tolerated)
}

/// Opens a data directory, and creates it if it is missing. Every symbolic link in the path must belong to root. The
/// reason is that an ordinary user becomes the owner of the directory afterwards. That user could otherwise plant a
/// link to `/usr/bin`, and so take over `/usr/bin`.
fn open_data(path: &Path) -> io::Result<File> {
    let found = walk(File::open("/")?, &std::path::absolute(path)?, 0)?;
    // Take only a handle. On a share that treats root as a guest, root may not read the directory of another user.
    if found.metadata()?.is_dir() { Ok(found) } else { Err(Errno::NOTDIR.into()) }
}

/// Follows `path` from `folder`, one name at a time. Each name is looked up through the file descriptor of its parent.
/// So an attacker gains nothing by replacing a folder with a link after that folder was checked. Creates missing
/// folders, except in the target of a link: that target might be on a disk that is not mounted.
fn walk(mut folder: File, path: &Path, link_depth: u32) -> io::Result<File> {
    if link_depth > LINK_DEPTH_MAX {
        return Err(Errno::LOOP.into());
    }
    for name in path {
        let open = || openat(&folder, name, HANDLE, Mode::empty());
        let entry = File::from(match open() {
            Err(Errno::NOENT) if link_depth == 0 => match mkdirat(&folder, name, Mode::from_raw_mode(0o777)) {
                Ok(()) | Err(Errno::EXIST) => open()?,
                Err(error) => return Err(error.into()),
            },
            opened => opened?,
        });
        let metadata = entry.metadata()?;
        folder = if !metadata.is_symlink() {
            entry
        } else if metadata.uid() == 0 {
            let target = readlinkat(&entry, "", Vec::new())?;
            walk(folder, Path::new(OsStr::from_bytes(target.as_bytes())), link_depth + 1)?
        } else {
            let (name, uid) = (name.display(), metadata.uid());
            return Err(io::Error::other(format!(
                "{name} is a link owned by uid {uid}, and root follows only its own links"
            )));
        };
    }
    Ok(folder)
}

/// Returns the ordinary user who owns one of the directories, or else one who has served from them, or else Cairn's own
/// user. So if a developer mounts a project's folder `./data`, the developer remains its owner.
fn owner_of(data: &[File]) -> Owner {
    let owned = data.iter().filter_map(|directory| directory.metadata().ok()).find(|metadata| metadata.uid() != 0);
    let owned = owned.or_else(|| data.iter().find_map(earlier_user));
    let (uid, gid) = owned.map_or((CAIRN_ID, CAIRN_ID), |metadata| (metadata.uid(), metadata.gid()));
    Owner { uid, gid: if gid == 0 { CAIRN_ID } else { gid } }
}

/// Returns the metadata of the folder `fragments`, if an ordinary user owns it. Every start creates that folder.
fn earlier_user(directory: &File) -> Option<Metadata> {
    let found = File::from(openat(directory, FRAGMENTS, HANDLE, Mode::empty()).ok()?).metadata().ok()?;
    (found.is_dir() && found.uid() != 0).then_some(found)
}

/// Returns the path of a copy that only this process can read. The copy lives until the process ends.
fn copy_in_memory(mut file: File) -> io::Result<PathBuf> {
    let mut copy = File::from(memfd_create("tls", MemfdFlags::CLOEXEC)?);
    io::copy(&mut file, &mut copy)?;
    Ok(format!("/proc/self/fd/{}", copy.into_raw_fd()).into())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt as _, lchown, symlink};

    use super::{CAIRN_ID, geteuid, id_outside, open_data};

    #[test]
    fn an_id_exists_only_within_a_range_of_the_map() {
        assert_eq!(id_outside("         0          0 4294967295\n", CAIRN_ID), Some(CAIRN_ID));
        let rootless = "0 1000 1\n1 100000 65532\n";
        let found = [0, 1, CAIRN_ID, CAIRN_ID + 1].map(|id| id_outside(rootless, id));
        assert_eq!(found, [Some(1_000), Some(100_000), Some(165_531), None]);
        assert_eq!(id_outside("", 0), None);
    }

    #[test]
    fn the_path_of_a_data_directory_may_lead_only_through_links_of_root() {
        let top = tempfile::tempdir().unwrap();
        let path = |name: &str| top.path().join(name);
        let opened_inode = |name: &str| open_data(&path(name)).unwrap().metadata().unwrap().ino();
        assert_eq!(opened_inode("new/system"), path("new/system").metadata().unwrap().ino());
        symlink(path("new/system"), path("link")).unwrap();
        symlink("link", path("indirect")).unwrap();
        if geteuid().is_root() {
            assert_eq!(opened_inode("indirect"), opened_inode("new/system"));
            lchown(path("link"), Some(CAIRN_ID), None).unwrap();
        }
        for name in ["link", "link/", "link/inner", "indirect"] {
            let error = open_data(&path(name)).unwrap_err();
            assert!(error.to_string().contains("root follows only its own links"), "{name}: {error}");
        }
        assert!(!path("new/system/inner").exists());
    }
}

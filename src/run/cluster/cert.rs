//! `cairn cluster cert`: makes the certificate authority, and issues, renews, revokes and lists certificates.

use std::path::PathBuf;
use std::time::{Duration, SystemTime};

use anyhow::{Context as _, Result, anyhow, bail, ensure};
use bytes::Bytes;
use cairn_catalog::command::RevokeCertificate;
use cairn_catalog::limits::REVOKED_CERTIFICATES_MAX;
use cairn_catalog::reply::Refusal;
use cairn_directories as directories;
use cairn_metadata::{MetadataClient, MetadataError, Route, known_peers};
use cairn_node::register;
use cairn_runtime::Instant;
use cairn_text::braces;
use cairn_text::output::table;
use cairn_tls::{AUTHORITIES_FILE, CertificateFacts, CertificateOrder, Identity, Serial};
use cairn_types::{Role, UnixMillis};
use clap::{Arg, ArgAction, ArgMatches, Command, value_parser};

use super::cert_directory::{CertificateDirectory, LIFETIME_DEFAULT, OPERATOR};
use super::contacts::{Contacts, certificates_argument, metadata_argument};

/// Longest wait for the root shard.
const WAIT_MAX: Duration = Duration::from_secs(30);

/// Longest wait for the status of a metadata node.
const STATUS_WAIT_MAX: Duration = Duration::from_secs(2);

pub(super) fn command() -> Command {
    let directory = Arg::new("dir")
        .long("dir")
        .value_name("DIRECTORY")
        .default_value("certificates")
        .value_parser(value_parser!(PathBuf))
        .help("directory of the certificate authority and of the certificates that it has issued");
    let names = Arg::new("name").value_name("NAME").num_args(1..).help("names, such as storage-1 or storage-{1...6}");
    let role = Arg::new("role").value_name("ROLE").required(true);
    let lifetime = Arg::new("valid-for")
        .long("valid-for")
        .value_name("DURATION")
        .value_parser(|text: &str| cairn_config::duration(text, Duration::from_secs(1)))
        .help("lifetime of new certificates, such as 365d [default: five years]");
    let host = Arg::new("host").long("host").value_name("HOST").action(ArgAction::Append);
    let serial = Arg::new("serial").long("serial").value_name("SERIAL").value_parser(str::parse::<Serial>);
    let again = Arg::new("again").long("again").action(ArgAction::SetTrue).conflicts_with_all(["name", "serial"]);
    let cluster = [metadata_argument(), certificates_argument()];
    let verb = |name: &'static str, about: &'static str| Command::new(name).about(about).arg(&directory);
    let verbs = [
        verb("init", "Makes the certificate authority of a cluster, and a certificate for the operator"),
        verb("issue", "Makes a folder with a key and a certificate for each name")
            .arg(role.clone().value_parser(Role::ALL.map(Role::name)))
            .args([names.clone().required(true), lifetime.clone()])
            .arg(host.help("host name or IP address under which tools such as curl reach the admin port")),
        verb("renew", "Replaces keys and certificates. The old certificates stay valid")
            .args([names.clone().required_unless_present("all").conflicts_with("all"), lifetime.clone()])
            .arg(Arg::new("all").long("all").action(ArgAction::SetTrue).help("all certificates except revoked ones")),
        verb("list", "Lists the certificates that the authority has issued"),
        verb("rotate", "Replaces the authority in three steps. Copy the folders to their machines after each step")
            .arg(Arg::new("step").value_name("STEP").required(true).value_parser(["begin", "reissue", "finish"]))
            .arg(lifetime),
        verb("revoke", "Makes a running cluster refuse all certificates of a name, or one certificate, for good")
            .arg(names.required_unless_present_any(["serial", "again"]).conflicts_with("serial"))
            .arg(serial.help("serial number of the certificate, which may come from another tool"))
            .arg(again.help("repeat all revocations that were made with this operator's folder, after a recovery"))
            .args(&cluster),
        Command::new("refused").about("Lists the revoked certificates and removed nodes of a cluster").args(&cluster),
        Command::new("readmit")
            .about("Lets a new, empty node use the name of a removed node")
            .args([role.value_parser(["storage", "gateway"]), Arg::new("name").value_name("NAME").required(true)])
            .args(&cluster),
    ];
    Command::new("cert")
        .about("Manages the certificates by which the processes of a cluster know each other")
        .subcommand_required(true)
        .subcommands(verbs)
}

pub(super) fn run(matches: &ArgMatches) -> Result<()> {
    match matches.subcommand().expect("clap requires a subcommand") {
        ("init", matches) => init(matches),
        ("issue", matches) => issue(matches),
        ("renew", matches) => renew(matches),
        ("list", matches) => list(matches),
        ("rotate", matches) => rotate(matches),
        ("revoke", matches) if matches.get_flag("again") => revoke_again(matches),
        ("revoke", matches) => revoke(matches),
        ("refused", matches) => refused(matches),
        ("readmit", matches) => readmit(matches),
        (other, _) => unreachable!("clap knows no cert {other}"),
    }
}

fn init(matches: &ArgMatches) -> Result<()> {
    let directory = CertificateDirectory::create(path(matches))?;
    println!("the certificate authority is in {}: keep it secret, and back it up", directory.folder_of("ca").display());
    println!("the operator's certificate is in {}", directory.folder_of(OPERATOR).display());
    Ok(())
}

fn issue(matches: &ArgMatches) -> Result<()> {
    let directory = CertificateDirectory::open(path(matches))?;
    let hosts: Vec<String> = matches.get_many("host").into_iter().flatten().cloned().collect();
    for identity in identities(matches)? {
        match directory.current(identity.name())? {
            Some(known) if known.identity != identity => bail!("the name is taken by {}", known.identity),
            Some(_) => println!("{identity} has a certificate already; `cairn cluster cert renew` replaces it"),
            None => {
                let order = CertificateOrder { identity, hosts: hosts.clone(), lifetime: lifetime(matches) };
                announce(&directory, &directory.issue(&order)?);
            }
        }
    }
    Ok(())
}

fn renew(matches: &ArgMatches) -> Result<()> {
    let directory = CertificateDirectory::open(path(matches))?;
    let mut certificates = if matches.get_flag("all") { directory.in_use()? } else { Vec::new() };
    for name in names(matches)? {
        certificates.push(directory.current(&name)?.ok_or_else(|| unknown_name(&name))?);
    }
    for old in certificates {
        announce(&directory, &directory.renew(old, lifetime(matches))?);
    }
    Ok(())
}

fn announce(directory: &CertificateDirectory, new: &CertificateFacts) {
    let folder = directory.folder_of(new.identity.name());
    println!("{} has the certificate of {}, valid until {}", folder.display(), new.identity, new.expires);
}

fn list(matches: &ArgMatches) -> Result<()> {
    let directory = CertificateDirectory::open(path(matches))?;
    let (in_use, now) = (directory.in_use()?, SystemTime::UNIX_EPOCH.elapsed()?.as_secs());
    let row = |facts: &CertificateFacts| {
        let state = match in_use.contains(facts) {
            _ if directory.is_revoked(&facts.serial) => "revoked",
            _ if facts.expires.seconds() < now => "expired",
            true => "current",
            false => "replaced",
        };
        let CertificateFacts { identity, serial, expires, .. } = facts;
        [identity.name(), identity.role().name(), &serial.to_string(), &expires.to_string(), state].map(str::to_owned)
    };
    let rows: Vec<_> = directory.issued()?.iter().map(row).collect();
    print!("{}", table(["NAME", "ROLE", "SERIAL", "EXPIRES", "STATE"], &rows));
    Ok(())
}

fn rotate(matches: &ArgMatches) -> Result<()> {
    let directory = CertificateDirectory::open(path(matches))?;
    let copy = "Copy each folder to its machine";
    match matches.get_one::<String>("step").expect("the step is required").as_str() {
        "begin" => {
            directory.begin_rotation()?;
            println!("every ca.crt has both authorities. {copy}, wait 10 seconds, and run `rotate reissue`");
        }
        "reissue" => {
            directory.reissue(lifetime(matches))?;
            println!("all certificates are from the new authority. {copy}, wait 10 seconds, and run `rotate finish`");
        }
        _ => {
            directory.finish_rotation()?;
            println!("every ca.crt has only the new authority. {copy} to complete the rotation");
        }
    }
    Ok(())
}

fn revoke(matches: &ArgMatches) -> Result<()> {
    let (serial, names) = (matches.get_one::<Serial>("serial"), names(matches)?);
    let directory = match CertificateDirectory::open(path(matches)) {
        // There is no directory if another tool, such as cert-manager, issues the certificates.
        Err(_) if serial.is_some() => None,
        opened => Some(opened?),
    };
    let mut chosen = directory.as_ref().map(CertificateDirectory::issued).transpose()?.unwrap_or_default();
    chosen.retain(|facts| serial == Some(&facts.serial) || names.iter().any(|name| name == facts.identity.name()));
    // Make sure that `--dir` belongs to this cluster. Another cluster's directory might have certificates with the same
    // names. The command would revoke those and report success, while this cluster's certificates stay valid. The check
    // is skipped if `--serial` names a certificate that is not in the directory, because the command then ignores the
    // directory.
    if let Some(directory) = directory.as_ref().filter(|_| serial.is_none() || !chosen.is_empty()) {
        ensure!(
            directory.is_trusted_by(operator_folder(matches))?,
            "nothing was revoked: the authority in {} is not in {}, so it is not the authority of this cluster. Name \
             the cluster's directory with --dir",
            path(matches).display(),
            operator_folder(matches).join(AUTHORITIES_FILE).display()
        );
    }
    if let Some(name) = names.iter().find(|name| chosen.iter().all(|facts| facts.identity.name() != *name)) {
        return Err(unknown_name(name));
    }
    with_cluster(matches, async |client, deadline| {
        if let (Some(serial), true) = (serial, chosen.is_empty()) {
            submit_revocation(client, serial, UnixMillis(0), deadline).await?;
            note_for_operator(matches, serial);
            println!("certificate {serial} is revoked. It is not listed in {}", path(matches).display());
        }
        for facts in &chosen {
            submit_revocation(client, &facts.serial, facts.expires, deadline).await?;
            note_for_operator(matches, &facts.serial);
            directory.iter().try_for_each(|directory| directory.note_revoked(&facts.serial))?;
            println!("certificate {} of {} is revoked", facts.serial, facts.identity);
        }
        Ok(())
    })
}

/// Adds a serial number to the file `revoked` in the folder of the operator's certificate. Later commands that use this
/// folder then refuse the revoked certificate. A failure is only printed: the folder may be read-only, and the cluster
/// has stored the revocation anyway.
fn note_for_operator(matches: &ArgMatches, serial: &Serial) {
    if let Err(error) = directories::keep_revocations(operator_folder(matches), &[serial.clone()].into()) {
        eprintln!("the revocation works, but cannot be recorded in the operator's folder: {error:#}");
    }
}

/// Sends every revocation in the operator's file `revoked` to the cluster again. `cairn admin metadata recover` might
/// have lost some of them.
fn revoke_again(matches: &ArgMatches) -> Result<()> {
    let folder = operator_folder(matches);
    let noted = directories::known_refusals(folder)?.revoked;
    ensure!(
        !noted.is_empty(),
        "no revocation is noted in {}: use the folder with which you revoked, or repeat each `revoke --serial SERIAL`",
        folder.display()
    );
    with_cluster(matches, async |client, deadline| {
        for serial in &noted {
            submit_revocation(client, serial, UnixMillis(0), deadline).await?;
        }
        println!("{} certificates are revoked again", noted.len());
        Ok(())
    })
}

fn operator_folder(matches: &ArgMatches) -> &PathBuf {
    matches.get_one("certificates").expect("clap requires the argument")
}

async fn submit_revocation(
    client: &MetadataClient,
    serial: &Serial,
    expires: UnixMillis,
    deadline: Instant,
) -> Result<()> {
    let revoke = RevokeCertificate { serial: serial.to_string(), expires, ..RevokeCertificate::default() };
    match client.submit(Route::ROOT, revoke, deadline).await {
        Err(MetadataError::Refused(Refusal::OutOfBounds)) => {
            bail!(
                "{REVOKED_CERTIFICATES_MAX} certificates are revoked already: use `cairn cluster cert rotate` instead"
            )
        }
        reply => reply.with_context(|| format!("cannot revoke certificate {serial}")),
    }
}

fn refused(matches: &ArgMatches) -> Result<()> {
    let peers = with_cluster(matches, async |client, deadline| {
        let mut refusals = known_peers(&register::roster(client, deadline).await?).refusals;
        // Also ask each metadata node. After `cairn admin metadata recover`, a node might know of revocations that the
        // root shard has lost.
        for (_, status) in client.status(cairn_runtime::Context::current().clock.now() + STATUS_WAIT_MAX).await {
            refusals.revoked.extend(status.unwrap_or_default().refusals().revoked);
        }
        Ok(refusals)
    })?;
    peers.revoked.iter().for_each(|serial| println!("certificate {serial} is revoked"));
    peers.removed.iter().for_each(|identity| println!("{identity} was removed"));
    Ok(())
}

/// Allows the name of a removed node to be used again. For this, the function registers a placeholder node with this
/// name and no address. The next empty node that starts with this name takes over the placeholder.
fn readmit(matches: &ArgMatches) -> Result<()> {
    with_cluster(matches, async |client, deadline| {
        let removed = known_peers(&register::roster(client, deadline).await?).refusals.removed;
        let cluster = register::cluster(&cairn_runtime::Context::current(), client, deadline).await?.cluster;
        for identity in identities(matches)? {
            ensure!(removed.contains(&identity), "{identity} is not a removed node: see `cairn cluster cert refused`");
            let claim = Bytes::copy_from_slice(&cairn_runtime::production::system_entropy().bytes::<16>());
            let profile = register::profile(identity.name(), String::new(), &[identity.role().name()], "");
            let node = register::node(client, cluster, claim, profile, deadline).await?;
            println!("{identity} may join as node {}. Its old certificates work again unless revoked", node.0);
        }
        Ok(())
    })
}

fn with_cluster<T>(matches: &ArgMatches, work: impl AsyncFnOnce(&MetadataClient, Instant) -> Result<T>) -> Result<T> {
    let contacts = Contacts::of(matches)?;
    cairn_process::run_client(async |context| {
        work(&contacts.client(&context).await?, context.clock.now() + WAIT_MAX).await
    })
}

fn path(matches: &ArgMatches) -> &PathBuf {
    matches.get_one("dir").expect("it has a default")
}

fn lifetime(matches: &ArgMatches) -> Duration {
    matches.get_one("valid-for").copied().unwrap_or(LIFETIME_DEFAULT)
}

fn names(matches: &ArgMatches) -> Result<Vec<String>> {
    let mut names = Vec::new();
    for pattern in matches.get_many::<String>("name").into_iter().flatten() {
        names.extend(braces::expand(pattern).map_err(|reason| anyhow!(reason))?);
    }
    Ok(names)
}

fn identities(matches: &ArgMatches) -> Result<Vec<Identity>> {
    let role = matches.get_one::<String>("role").and_then(|role| Role::named(role)).expect("clap checks the role");
    names(matches)?.iter().map(|name| Identity::new(role, name).map_err(|reason| anyhow!(reason))).collect()
}

fn unknown_name(name: &str) -> anyhow::Error {
    anyhow!("{name} has no certificate: `cairn cluster cert list` shows the names")
}

//! Adds an example to the help of every command.

use clap::Command;

/// One example for each command. An example is matched to its command by its first words, such as `cairn admin status`.
const EXAMPLES: &[&str] = &[
    "cairn server --data /srv/cairn/disk{1...6}",
    "cairn metadata --config metadata.toml",
    "cairn storage --config storage.toml",
    "cairn gateway --config gateway.toml",
    "cairn replicator --config replicator.toml",
    "cairn config check gateway --config gateway.toml",
    "cairn config print gateway --config gateway.toml",
    "cairn config reference",
    "cairn config metrics",
    "cairn cluster up --dir /tmp/cluster",
    "cairn cluster start --dir /tmp/cluster storage-3",
    "cairn cluster cert init",
    "cairn cluster cert issue storage storage-{1...6}",
    "cairn cluster cert renew --all",
    "cairn cluster cert list",
    "cairn cluster cert rotate begin",
    "cairn cluster cert revoke storage-3 --metadata 10.0.0.1:7000 --certificates certificates/operator",
    "cairn cluster cert refused --metadata 10.0.0.1:7000 --certificates certificates/operator",
    "cairn cluster cert readmit storage storage-3 --metadata 10.0.0.1:7000 --certificates certificates/operator",
    "cairn cluster init --metadata m1:7000,m2:7000,m3:7000 --certificates certificates/operator --cluster-key-file key",
    "cairn cluster grow --metadata 10.0.0.1:7000 --certificates certificates/operator --disks 12",
    "cairn cluster upgrade status --metadata 10.0.0.1:7000 --certificates certificates/operator",
    "cairn cluster upgrade finish --metadata 10.0.0.1:7000 --certificates certificates/operator",
    "cairn admin status --endpoint http://127.0.0.1:9002",
    "cairn admin heal status",
    "cairn admin heal verify",
    "cairn admin heal verify --read",
    "cairn admin collect",
    "cairn admin job list",
    "cairn admin job run walk --wait",
    "cairn admin job pause walk",
    "cairn admin job resume walk",
    "cairn admin lifecycle preview photos --rules rules.json",
    "cairn admin limit set --account team --requests 500 --bytes 100MiB",
    "cairn admin limit show",
    "cairn admin limit unset --account team",
    "cairn admin usage --from 2026-11-01 --to 2026-12-01 --csv",
    "cairn admin class list",
    "cairn admin class set STANDARD_IA --geometry 8+4 --disks hdd",
    "cairn admin class unset STANDARD_IA",
    "cairn admin domain add www.example.org --bucket site",
    "cairn admin domain list",
    "cairn admin domain remove www.example.org",
    "cairn admin origin set site https://old.example.org/files/",
    "cairn admin origin show site",
    "cairn admin origin unset site",
    "cairn admin quota set --account shop --bytes 2TiB --buckets 100",
    "cairn admin quota show --bucket photos",
    "cairn admin quota unset --bucket photos --objects",
    "cairn admin target add uploads --webhook https://hooks.example.com/s3 --account shop",
    "cairn admin target set uploads --secret-file token.txt",
    "cairn admin target list",
    "cairn admin target test uploads",
    "cairn admin target status",
    "cairn admin target skip uploads 5f0c1d2e3a4b6978.1.42",
    "cairn admin target remove uploads",
    "cairn admin tier add cold --url https://s3.example.com --bucket cairn-cold",
    "cairn admin tier set cold --bandwidth 50MiB",
    "cairn admin tier list",
    "cairn admin tier check cold",
    "cairn admin tier recall cold",
    "cairn admin tier remove cold",
    "cairn admin remote add old --endpoint https://minio:9000 --key-file minio.key",
    "cairn admin remote set old --key-file new.key",
    "cairn admin remote list",
    "cairn admin remote check old --bucket photos",
    "cairn admin remote remove old",
    "cairn admin account create sales --email sales@example.org",
    "cairn admin account list",
    "cairn admin account show sales",
    "cairn admin account disable sales",
    "cairn admin account enable sales",
    "cairn admin account set-compartment sales /sandbox",
    "cairn admin account delete sales",
    "cairn admin user create alice --account sales",
    "cairn admin user list --account sales",
    "cairn admin user show alice --account sales",
    "cairn admin user delete alice --account sales",
    "cairn admin key create --account sales --user alice",
    "cairn admin key list --account sales --user alice",
    "cairn admin key disable AKEXAMPLE",
    "cairn admin key enable AKEXAMPLE",
    "cairn admin key delete AKEXAMPLE",
    "cairn admin policy create read-photos --account sales --document read-photos.json",
    "cairn admin policy list --account sales",
    "cairn admin policy show read-photos --account sales",
    "cairn admin policy delete read-photos --account sales",
    "cairn admin policy attach read-photos --account sales --user alice",
    "cairn admin policy detach read-photos --account sales --user alice",
    "cairn admin policy explain s3:GetObject arn:aws:s3:::photos/cat.jpg --account sales --user alice",
    "cairn admin group create editors --account sales",
    "cairn admin group list --account sales",
    "cairn admin group show editors --account sales",
    "cairn admin group add editors --account sales --user alice",
    "cairn admin group remove editors --account sales --user alice",
    "cairn admin group delete editors --account sales",
    "cairn admin role create backup --account sales --trust trust.json",
    "cairn admin role list --account sales",
    "cairn admin role show backup --account sales",
    "cairn admin role mark operators admin",
    "cairn admin role revoke backup --account sales",
    "cairn admin role delete backup --account sales",
    "cairn admin provider set https://login.example.org/realms/staff --account sales --client-id cairn",
    "cairn admin provider set-console https://login.example.org/realms/staff --client-id cairn --role operators",
    "cairn admin provider unset-console https://login.example.org/realms/staff",
    "cairn admin provider list --account sales",
    "cairn admin provider delete https://login.example.org/realms/staff --account sales",
    "cairn admin ldap set ldaps://ldap.example.org --account sales --user-base ou=people,dc=example,dc=org",
    "cairn admin ldap show",
    "cairn admin ldap test alice",
    "cairn admin ldap attach read-photos --dn cn=editors,ou=groups,dc=example,dc=org",
    "cairn admin ldap detach read-photos --dn cn=editors,ou=groups,dc=example,dc=org",
    "cairn admin ldap unset",
    "cairn admin kms create photos --account sales",
    "cairn admin kms list --account sales",
    "cairn admin kms show photos --account sales",
    "cairn admin kms share photos --account sales --with support",
    "cairn admin kms unshare photos --account sales --with support",
    "cairn admin kms rotate photos --account sales",
    "cairn admin kms disable photos --account sales",
    "cairn admin kms enable photos --account sales",
    "cairn admin kms delete photos --account sales --days 7",
    "cairn admin kms cancel-deletion photos --account sales",
    "cairn admin kms service add vault --url https://vault.example.com:8200 --login kubernetes --role cairn",
    "cairn admin kms service set vault --login token --secret-stdin",
    "cairn admin kms service list",
    "cairn admin kms service check vault",
    "cairn admin kms service remove vault",
    "cairn admin disk list",
    "cairn admin disk add 2 /mnt/disk7",
    "cairn admin disk replace 4",
    "cairn admin disk drain 4",
    "cairn admin disk label hdd 7 8 9 10",
    "cairn admin disk unlabel 10",
    "cairn admin disk admit 4",
    "cairn admin disk remove 4",
    "cairn admin node list",
    "cairn admin node hold 2 --for 2h",
    "cairn admin node drain 2",
    "cairn admin node admit 2",
    "cairn admin node remove 2",
    "cairn admin region invite --name east",
    "cairn admin region join TOKEN --name west",
    "cairn admin region list",
    "cairn admin region set west --bandwidth 100MiB",
    "cairn admin region remove west",
    "cairn admin region carry west --accounts shop",
    "cairn admin region homes west",
    "cairn admin region handover west",
    "cairn admin region takeover east",
    "cairn admin region stranded west",
    "cairn admin replication enable photos --to west --existing --two-way",
    "cairn admin replication accept photos --from east",
    "cairn admin replication status photos",
    "cairn admin replication verify photos",
    "cairn admin replication failures photos",
    "cairn admin replication pause photos --to west",
    "cairn admin replication resume photos --to west",
    "cairn admin replication resync photos",
    "cairn admin replication disable photos --to west",
    "cairn admin root-key --data /srv/cairn/disk{1...6}",
    "cairn admin metadata list",
    "cairn admin metadata add 10.0.0.9:7000",
    "cairn admin metadata remove 2",
    "cairn admin metadata recover --data /srv/cairn/disk{1...6}",
    "cairn admin metadata backup metadata.backup",
    "cairn admin metadata restore metadata.backup --data /mnt/disk{1...6} --cluster-key-file cluster.key",
    "cairn admin metadata convert --data /mnt/metadata{1...3} --cluster-key-file cluster.key",
    "cairn admin metadata check-restore",
    "cairn admin metadata finish-restore --lose 4",
    "cairn migrate identities minio-iam --dry-run",
    "cairn migrate plan old",
    "cairn migrate start old/photos",
    "cairn migrate status photos --wait",
    "cairn migrate set photos --bandwidth 100MiB --requests none",
    "cairn migrate pause photos",
    "cairn migrate resume photos",
    "cairn migrate finish photos",
    "cairn migrate verify photos --deep",
    "cairn migrate cancel photos",
    "cairn kubernetes setup --name cairn",
    "cairn kubernetes prepare --role storage --name cairn-storage-0",
    "cairn kubernetes idle",
    "cairn kubernetes join --set cairn-metadata --metadata cairn-metadata:7000 --certificates /run/cairn",
    "cairn bench run --access-key AKEXAMPLE --size 1MiB",
    "cairn bench table --dir /srv/bench",
    "cairn bench healing --dir /srv/bench",
    "cairn bench replication --dir /srv/bench",
    "cairn bench lifecycle --dir /srv/bench",
    "cairn bench logs --dir /srv/bench",
    "cairn bench select --dir /srv/bench",
    "cairn bench tenants --dir /srv/bench",
    "cairn bench delays --dir /srv/bench",
    "cairn bench tls --dir /srv/bench --binary-without-tls ./cairn-without-tls",
    "cairn bench events --dir /srv/bench",
    "cairn bench website --dir /srv/bench",
    "cairn bench oss --dir /srv/bench",
    "cairn bench identity --dir /srv/bench",
    "cairn bench floor --dir /srv/bench",
    "cairn compartment show ledgers",
    "cairn compartment move ledgers /finance/eu",
    "cairn auth-proxy --endpoint https://s3.example.org",
    "cairn completions bash",
];

/// Adds examples to the help of a command and of all its subcommands. `path` is the full name of the command, such as
/// `cairn admin key`. A command with subcommands shows the first example of any of its subcommands.
pub(crate) fn with_examples(command: Command, path: &str) -> Command {
    let command = command.mut_subcommands(|below| {
        let path = format!("{path} {}", below.get_name());
        with_examples(below, &path)
    });
    let Some(example) = EXAMPLES.iter().find(|example| belongs_to(example, path)) else { return command };
    let notes = command.get_after_help().map(|notes| format!("{notes}\n\n")).unwrap_or_default();
    command.after_help(format!("{notes}Example:\n  {example}"))
}

fn belongs_to(example: &str, path: &str) -> bool {
    example.strip_prefix(path).is_some_and(|rest| rest.is_empty() || rest.starts_with(' '))
}

#[cfg(test)]
mod tests {
    use clap::Command;

    use super::EXAMPLES;
    use crate::cli::command;

    #[test]
    fn every_example_is_a_valid_command_line() {
        for example in EXAMPLES {
            if let Err(error) = command().try_get_matches_from(example.split(' ')) {
                panic!("{example}: {error}");
            }
        }
    }

    #[test]
    fn every_command_has_an_example() {
        fn check(command: &Command) {
            let help = command.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(help.contains("Example:"), "{} has none", command.get_name());
            command.get_subcommands().for_each(check);
        }
        check(&command());
    }
}

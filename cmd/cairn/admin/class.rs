//! The commands of `cairn admin class`.

use anyhow::Result;
use cairn_admin::class::{ClassLine, ClassList, ClassSettings, ListClasses, SetClass, UnsetClass};
use cairn_placement::disks_text;
use cairn_text::output::{OutputFormat, table};
use cairn_types::size_text;
use clap::{Arg, ArgMatches, Command};

use super::arguments::{api_command, required};
use super::signed_client::SignedClient;

pub(super) fn command() -> Command {
    let class = Arg::new("class").value_name("CLASS").required(true).help("a storage class, such as STANDARD_IA");
    let option = |name: &'static str, value: &'static str| Arg::new(name).long(name).value_name(value);
    let set = api_command("set", "Maps a class to a geometry and disks, or to a tier. Replaces its earlier mapping");
    let set = set.args([
        class.clone(),
        option("geometry", "K+M").help("data and parity fragments, such as 8+4. By default, what fits the disks"),
        option("disks", "LABEL").help("use the disks with this label. By default, those without a label"),
        option("tier", "NAME").help("move the objects to this tier"),
        option("smallest-object", "SIZE")
            .value_parser(|text: &str| cairn_config::size(text, 0, u64::MAX))
            .help("smallest object that lifecycle rules move to the class, such as 1MiB"),
    ]);
    let unset = api_command("unset", "Removes the settings of a class. The data of its pool moves to the default pool");
    Command::new("class")
        .about("Decides where the objects of each storage class are kept")
        .subcommand_required(true)
        .subcommand(api_command("list", "Lists the classes with their mappings, overhead and bytes"))
        .subcommands([set, unset.arg(class)])
}

pub(super) fn run(client: &SignedClient, output: OutputFormat, verb: &str, matches: &ArgMatches) -> Result<()> {
    let class = || required(matches, "class").to_owned();
    let text = |name| matches.get_one::<String>(name).cloned();
    match verb {
        "list" => output.print(&client.call(&ListClasses {})?, list_text),
        "set" => {
            let (geometry, disks, tier) = (text("geometry"), text("disks"), text("tier"));
            let smallest_object = matches.get_one("smallest-object").copied();
            output.print(&client.call(&SetClass { class: class(), geometry, disks, tier, smallest_object })?, set_text)
        }
        "unset" => output.print(&client.call(&UnsetClass { class: class() })?, |_| {
            format!("{} uses the default pool: `cairn admin class list` shows the blobs that still move\n", class())
        }),
        other => unreachable!("clap knows no admin class {other}"),
    }
}

fn set_text(settings: &ClassSettings) -> String {
    let ClassSettings { class, geometry, across, overhead, .. } = settings;
    let place = match &settings.tier {
        Some(tier) => format!("objects of {class} move to the tier {tier} in the background\n"),
        None if settings.has_pool => format!(
            "new objects of {class} are stored in {geometry} across {across} on the {}, and take {overhead:.2} times \
             their size\nobjects from a former pool of the class follow; those in the default pool stay there\n",
            disks_text(&settings.disks)
        ),
        None => format!("{class} uses the default pool\n"),
    };
    let smallest = settings
        .smallest_object
        .map(|bytes| format!("rules move objects from {} on\n", cairn_config::size_text(bytes)));
    place + &smallest.unwrap_or_default()
}

fn list_text(list: &ClassList) -> String {
    let none = || "-".to_owned();
    let row = |ClassLine { settings, bytes, tiered_bytes, blobs_to_move }: &ClassLine| {
        let (geometry, overhead) = (settings.geometry.clone(), format!("{:.2}", settings.overhead));
        let (place, geometry, overhead) = match &settings.tier {
            Some(tier) => (format!("tier {tier}"), none(), none()),
            None if settings.has_pool => (disks_text(&settings.disks), geometry, overhead),
            None => ("default pool".to_owned(), geometry, overhead),
        };
        let (class, smallest) =
            (settings.class.clone(), settings.smallest_object.map_or_else(none, cairn_config::size_text));
        let (size, tiered) = (size_text(*bytes), size_text(*tiered_bytes));
        [class, place, geometry, overhead, smallest, size, tiered, blobs_to_move.to_string()]
    };
    let titles = ["CLASS", "PLACE", "GEOMETRY", "OVERHEAD", "SMALLEST", "SIZE", "ON TIERS", "BLOBS TO MOVE"];
    table(titles, &list.classes.iter().map(row).collect::<Vec<_>>())
}

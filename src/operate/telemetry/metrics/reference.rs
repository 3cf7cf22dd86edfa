//! Makes `docs/reference/metrics.md` from the list of metrics in `table.rs`.

use super::table::{LIMITS, Metric, REPLACED, Replaced, SECTIONS, Section};

const PAGE_START: &str = "\
# Metrics

This page is generated: `cairn config metrics` prints it from the table in `src/operate/telemetry/metrics/table.rs`.

Every process answers `GET /metrics` on its admin port. [Monitoring](../operate/monitoring.md) shows how to
get dashboards and alerts.

Names and labels are stable. No label holds a bucket, a key, an account or an address: the
[access log](../operate/monitoring.md#the-access-log) has those. An unknown value is left out, not shown as 0.
";

const LIMITS_START: &str = "
## Limits

These are the values of the label `limit`. If a process has a limit several times, such as once for each disk, the
metric shows the highest use. The [configuration key](settings.md) in brackets raises the limit.

| Limit | Meaning |
|---|---|
";

const REPLACED_START: &str = "
## Replaced names

A renamed metric appears under both names.

| Old name | New name |
|---|---|
";

/// Returns the text of `docs/reference/metrics.md`.
pub fn reference() -> String {
    let mut page = String::from(PAGE_START);
    for Section { title, note, metrics } in SECTIONS {
        page += &format!("\n## {title}\n\n{note}\n\n| Metric | Type | Labels | Meaning |\n|---|---|---|---|\n");
        for Metric { name, kind, labels, meaning } in *metrics {
            page += &format!("| `{name}` | {} | {} | {meaning} |\n", kind.name(), labels.join(", "));
        }
    }
    page += LIMITS_START;
    for (name, meaning) in LIMITS {
        page += &format!("| `{name}` | {meaning} |\n");
    }
    page += REPLACED_START;
    for Replaced { old, new } in REPLACED {
        page += &format!("| `{old}` | `{new}` |\n");
    }
    page
}

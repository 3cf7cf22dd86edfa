//! Measures the cost of session tokens and of groups.

use std::fs;
use std::path::Path;

use anyhow::{Context, Result};
use cairn_s3::auth::SecretKey;
use cairn_types::MIB;
use serde_json::{Value, json};

use super::{Side, compare};
use crate::drive::run_request;
use crate::figure::Figure;
use crate::load::Workload;
use crate::server_process::ServerProcess;
use crate::table::Plan;
use crate::target::BenchTarget;

const GROUPS: u32 = 10;
const BUCKET: &str = "read";

pub(super) fn measure(server: &ServerProcess, plan: &Plan, directory: &Path) -> Result<()> {
    let (root, file) = (Side::new(server, plan, BUCKET)?, directory.join("policy.json"));
    root.fill()?;
    let admin = |line: &str| -> Result<Value> {
        let path = file.to_string_lossy();
        let words = line.split(' ').chain(["--json"]).map(|word| if word == "FILE" { &*path } else { word });
        Ok(serde_json::from_str(&server.administer(&words.collect::<Vec<_>>())?)?)
    };
    let user = |name: &str| -> Result<Side> {
        admin(&format!("user create {name}"))?;
        let key = admin(&format!("key create --user {name}"))?;
        let (access_key, secret_key) = (text(&key["access_key"])?, SecretKey::new(text(&key["secret_key"])?));
        Ok(Side { target: BenchTarget { access_key, secret_key, ..root.target.clone() }, puts: root.puts.clone() })
    };
    let (plain, member) = (user("plain")?, user("member")?);
    for number in 1..=GROUPS {
        // Only the last group may read the bucket, so each request tries all policies.
        let name = if number == GROUPS { BUCKET.to_owned() } else { format!("other-{number}") };
        let allowed = json!({"Effect": "Allow", "Action": "s3:*", "Resource": format!("arn:aws:s3:::{name}*")});
        fs::write(&file, json!({"Statement": allowed}).to_string())?;
        for line in [
            "policy create % --document FILE",
            "group create %",
            "policy attach % --group %",
            "group add % --user member",
        ] {
            admin(&line.replace('%', &name))?;
        }
    }
    fs::write(&file, r#"{"Statement":{"Effect":"Allow","Principal":"*","Action":"sts:AssumeRole"}}"#)?;
    let role = text(&admin("role create reader --trust FILE")?["arn"])?;
    admin(&format!("policy attach {BUCKET} --role reader"))?;
    admin(&format!("policy attach {BUCKET} --user plain"))?;

    let target = run_request(&root.puts, &root.target, async |worker| worker.assume_role(&root.target, &role).await)?;
    let session = Side { target, puts: root.puts.clone() };
    for (name, side) in [
        ("CPU µs of GET 4 KiB, with a role's token and with a plain key", &session),
        ("CPU µs of GET 4 KiB, in 10 groups and with one policy", &member),
    ] {
        let [value, base] = compare(server, [side, &plain], Workload::Get)?;
        Figure { name, value, base, goal: "at most 1.15" }.print();
    }
    let (base, value) = (mib_after(server, &root, &role, 1_000)?, mib_after(server, &root, &role, 99_000)?);
    Figure { name: "resident MiB after 100,000 and 1,000 tokens", value, base, goal: "at most 1.1" }.print();
    Ok(())
}

/// Gets more tokens, uses each once, and returns the server's memory.
fn mib_after(server: &ServerProcess, root: &Side, role: &str, tokens: u32) -> Result<f64> {
    run_request(&root.puts, &root.target, async |worker| {
        for _ in 0..tokens {
            worker.assume_role(&root.target, role).await?;
            worker.describe(0).await?;
        }
        Ok(())
    })?;
    let bytes = server.probe()?.snapshot()?.resident_bytes.context("the server's memory is unknown")?;
    Ok(bytes as f64 / MIB as f64)
}

fn text(value: &Value) -> Result<String> {
    value.as_str().map(str::to_owned).context("an answer of `cairn admin` lacks a field")
}

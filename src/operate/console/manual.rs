//! Serves the pages of `docs/operate`, which the binary embeds, so that the runbooks match the release and need no
//! internet. The pages are public. They need no sign-in, because the metadata may be down when somebody wants them.

use axum::response::IntoResponse;
use http::StatusCode;
use serde_json::{Value, json};

use crate::json::{Answer, Failure, answer};
use crate::routes::Called;

static PAGES: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/manual.rs"));

pub(crate) async fn list_pages() -> impl IntoResponse {
    let title = |text: &'static str| text.lines().next().unwrap_or_default().trim_start_matches("# ");
    answer(&PAGES.iter().map(|(file, text)| json!({"file": file, "title": title(text)})).collect::<Value>())
}

pub(crate) async fn serve(call: Called) -> Answer {
    let asked = call.head.uri.path().trim_start_matches("/api/manual/");
    let missing = || Failure::new(StatusCode::NOT_FOUND, "NotFound", "The manual has no such page.");
    let (_, text) = PAGES.iter().find(|(file, _)| *file == asked).ok_or_else(missing)?;
    Ok(answer(&json!({"text": text})))
}

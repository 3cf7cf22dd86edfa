//! Binary units, and sizes as text.

/// 2^10 bytes.
pub const KIB: u64 = 1 << 10;
/// 2^20 bytes.
pub const MIB: u64 = 1 << 20;
/// 2^30 bytes.
pub const GIB: u64 = 1 << 30;
/// 2^40 bytes.
const TIB: u64 = 1 << 40;

/// Formats an amount of data for people, such as "402.1 GiB" or "1.9 TiB".
pub fn size_text(bytes: u64) -> String {
    format!("{} {}", part_text(bytes, bytes), unit_for(bytes).1)
}

/// Formats `bytes` as a number in the unit that [`size_text`] chooses for `whole`: the "0.7" of "0.7 of 1.9 TiB".
pub fn part_text(bytes: u64, whole: u64) -> String {
    format!("{:.1}", bytes as f64 / unit_for(whole).0 as f64)
}

fn unit_for(bytes: u64) -> (u64, &'static str) {
    if bytes < TIB { (GIB, "GiB") } else { (TIB, "TiB") }
}

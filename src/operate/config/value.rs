//! Parses single values. The errors say what a valid value looks like.

use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use cairn_types::{Address, GIB, KIB, MIB};
use ipnet::IpNet;

/// The name of each unit and its size in bytes, the largest first.
const SIZE_UNITS: [(&str, u64); 5] = [("TiB", GIB * 1_024), ("GiB", GIB), ("MiB", MIB), ("KiB", KIB), ("B", 1)];

pub(crate) fn address(text: &str) -> Result<SocketAddr, String> {
    text.parse().map_err(|_| format!("{text:?} is not an address with a port, such as 127.0.0.1:9000"))
}

/// Parses the address of another process. The host may be a name.
pub(crate) fn peer_address(text: &str) -> Result<Address, String> {
    text.parse::<Address>().map_err(|error| error.to_string())
}

/// Parses a network or a single address.
pub(crate) fn network(text: &str) -> Result<IpNet, String> {
    let parsed = text.parse().or_else(|_| text.parse::<IpAddr>().map(IpNet::from));
    parsed.map_err(|_| format!("{text:?} is not an address or a network, such as 10.0.5.0/24"))
}

/// Parses a size such as `64MiB`, `1.5TiB`, `500GB` or `5g`, and returns bytes. A unit without `i` is a power of 1,000.
pub fn size(text: &str, least: u64, most: u64) -> Result<u64, String> {
    let bytes = bytes_of(text).ok_or_else(|| format!("{text:?} is not a size, such as 64MiB, 1.5TiB or 500GB"))?;
    let bytes = u64::try_from(bytes).map_err(|_| format!("{text:?} is too large"))?;
    if bytes < least {
        // To Docker, `256M` means 256MiB.
        let is_decimal = text.trim_end().trim_end_matches(['b', 'B']).ends_with(['k', 'K', 'm', 'M', 'g', 'G']);
        let hint = if is_decimal { " (a unit without `i` is a power of 1,000, so M is 1,000,000)" } else { "" };
        Err(format!("{text} is too small: it must be at least {}{hint}", size_text(least)))
    } else if bytes > most {
        Err(format!("{text} is too large: it must be at most {}", size_text(most)))
    } else {
        Ok(bytes)
    }
}

fn bytes_of(text: &str) -> Option<u128> {
    let (number, unit) = text.split_at(text.find(char::is_alphabetic).unwrap_or(text.len()));
    // `100Mb` means bits to most people.
    if matches!(unit.as_bytes(), [b'A'..=b'Z', b'b']) {
        return None;
    }
    let unit = unit.trim_end().to_ascii_lowercase();
    let unit = unit.strip_suffix('b').unwrap_or(&unit);
    let (letter, base) = unit.strip_suffix('i').map_or((unit, 1_000_u128), |letter| (letter, 1_024));
    let (_, power) = ["", "k", "m", "g", "t", "p"].into_iter().zip(0..).find(|(known, _)| *known == letter)?;
    let (whole, fraction) = number.trim().split_once('.').unwrap_or_else(|| (number.trim(), ""));
    // `1.000` may mean a thousand bytes.
    if power == 0 && !fraction.is_empty() {
        return None;
    }
    let digits: u128 = [whole, fraction].concat().parse().ok()?;
    Some(digits.checked_mul(base.pow(power))? / 10_u128.checked_pow(fraction.len().try_into().ok()?)?)
}

/// Writes a size in the largest unit that divides it, such as `256MiB`.
pub fn size_text(bytes: u64) -> String {
    let (name, unit) = SIZE_UNITS.iter().find(|(_, unit)| bytes.is_multiple_of(*unit)).expect("the last unit is 1");
    format!("{}{name}", bytes / unit)
}

/// Parses a duration such as `15s`.
pub fn duration(text: &str, least: Duration) -> Result<Duration, String> {
    let units = [("ms", 1), ("min", 60_000), ("h", 3_600_000), ("d", 86_400_000), ("s", 1_000)];
    let wrong = || format!("{text:?} is not a duration, such as 15s: the units are ms, s, min, h and d");
    let (number, unit) =
        units.iter().find_map(|(name, unit)| Some((text.strip_suffix(name)?, *unit))).ok_or_else(wrong)?;
    let number: u64 = number.trim().parse().map_err(|_| wrong())?;
    let duration = Duration::from_millis(number.checked_mul(unit).ok_or_else(wrong)?);
    if duration < least { Err(format!("{text} is too short: the minimum is {least:?}")) } else { Ok(duration) }
}

/// Parses the length of a day, which tests may shorten.
pub(crate) fn day(text: &str) -> Result<Duration, String> {
    let day = duration(text, Duration::from_secs(1))?;
    if day > cairn_model::ModelSettings::REAL_DAY {
        Err(format!("{text} is too long: the maximum is 24h"))
    } else {
        Ok(day)
    }
}

pub(crate) fn number(text: &str, least: u64) -> Result<u64, String> {
    let number: u64 = text.parse().map_err(|_| format!("{text:?} is not a whole number"))?;
    if number < least { Err(format!("{text} is too small: the minimum is {least}")) } else { Ok(number) }
}

/// Parses the number of moves in flight. They come from one page of 250 versions, so a higher number would gain little.
pub(crate) fn moves(text: &str) -> Result<usize, String> {
    match number(text, 1)? {
        moves @ ..=128 => Ok(moves as usize),
        _ => Err(format!("{text} is too large: the maximum is 128")),
    }
}

pub(crate) fn ratio(text: &str) -> Result<f64, String> {
    let ratio = text.parse().ok().filter(|ratio| (0.0..=1.0).contains(ratio));
    ratio.ok_or_else(|| format!("{text:?} is not a number from 0 to 1"))
}

pub(crate) fn boolean(text: &str) -> Result<bool, String> {
    text.parse().map_err(|_| format!("{text:?} is not true or false"))
}

pub(crate) fn choice(text: &str, choices: &[&str]) -> Result<String, String> {
    if choices.contains(&text) {
        Ok(text.to_owned())
    } else {
        Err(format!("{text:?} is not one of {}", choices.join(", ")))
    }
}

pub fn region(text: &str) -> Result<String, String> {
    let letters = text.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'-'));
    if (1..=32).contains(&text.len()) && letters {
        Ok(text.to_owned())
    } else {
        Err(format!("{text:?} is not a name of 1 to 32 letters a-z, digits and -"))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{duration, size};

    #[test]
    fn the_error_for_a_size_names_the_bound_with_a_unit() {
        assert_eq!(size("100MiB", 256 << 20, u64::MAX).unwrap_err(), "100MiB is too small: it must be at least 256MiB");
        assert!(size("256M", 256 << 20, u64::MAX).unwrap_err().ends_with("so M is 1,000,000)"));
        assert_eq!(size("1MiB", 0, 64 << 10).unwrap_err(), "1MiB is too large: it must be at most 64KiB");
    }

    #[test]
    fn sizes_and_durations_take_units_and_refuse_nonsense() {
        assert_eq!(size("64MiB", 0, u64::MAX), Ok(64 << 20));
        assert_eq!(size("17", 0, u64::MAX), Ok(17));
        for (text, bytes) in [("500GB", 500_000_000_000), ("5g", 5_000_000_000), ("1.5 TiB", 3 << 39), ("2Gi", 2 << 30)]
        {
            assert_eq!(size(text, 0, u64::MAX), Ok(bytes));
        }
        for text in ["", "GB", ".GB", "-1", "1,5GiB", "1.000", "1.2.3MB", "1e3", "100Mb", "5 apples"] {
            assert!(size(text, 0, u64::MAX).is_err(), "{text}");
        }
        assert!(size("99999999999TiB", 0, u64::MAX).is_err());
        assert_eq!(duration("2min", Duration::ZERO), Ok(Duration::from_secs(120)));
        assert_eq!(duration("365d", Duration::ZERO), duration("8760h", Duration::ZERO));
        assert!(duration("2", Duration::ZERO).is_err());
        assert!(duration("1ms", Duration::from_secs(1)).is_err());
    }
}

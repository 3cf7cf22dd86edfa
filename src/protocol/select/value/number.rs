//! Numbers are exact decimals, so that 0.1 + 0.2 is 0.3.

use std::cmp::Ordering;
use std::fmt;

use rust_decimal::Decimal;

use crate::error::{Fault, Result};

#[derive(Clone, Copy, Debug)]
pub(crate) enum Number {
    Integer(i64),
    Decimal(Decimal),
    /// A binary number from Parquet, or a number beyond the 28 digits of a decimal, such as 1e100.
    Float(f64),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Arithmetic {
    Add,
    Subtract,
    Multiply,
    Divide,
    Remainder,
}

impl Number {
    pub(crate) fn parse(text: &str) -> Option<Self> {
        Self::parse_short(text.as_bytes()).or_else(|| Self::parse_any(text))
    }

    /// Parses the usual numbers quickly: up to 18 digits without an exponent.
    fn parse_short(text: &[u8]) -> Option<Self> {
        let (sign, digits) = text.strip_prefix(b"-").map_or((1, text), |digits| (-1, digits));
        if digits.len() > 18 || !digits.first()?.is_ascii_digit() {
            return None;
        }
        let (mut mantissa, mut scale) = (0, None);
        for (index, byte) in digits.iter().enumerate() {
            match byte {
                b'0'..=b'9' => mantissa = mantissa * 10 + i64::from(byte - b'0'),
                b'.' if scale.is_none() => scale = Some((digits.len() - index - 1) as u32),
                _ => return None,
            }
        }
        mantissa *= sign;
        Some(scale.map_or(Self::Integer(mantissa), |scale| Self::Decimal(Decimal::new(mantissa, scale))))
    }

    fn parse_any(text: &str) -> Option<Self> {
        if let Ok(integer) = text.parse() {
            return Some(Self::Integer(integer));
        }
        // Words such as "nan" and "infinity" are text.
        let float = text.parse().ok().filter(|_| text.bytes().any(|byte| byte.is_ascii_digit()))?;
        let exact = || {
            let (digits, exponent) = text.split_once(['e', 'E']).unwrap_or((text, "0"));
            let (whole, fraction) = digits.split_once('.').unwrap_or((digits, ""));
            let scale = fraction.len() as i64 - i64::from(exponent.parse::<i32>().ok()?);
            Some(Self::scaled([whole, fraction].concat().parse().ok()?, scale))
        };
        Some(exact().unwrap_or(Self::Float(float)))
    }

    /// Returns `mantissa` divided by 10 to the power of `scale`.
    pub(crate) fn scaled(mut mantissa: i128, mut scale: i64) -> Self {
        while scale > 0 && mantissa.unsigned_abs() >> 96 != 0 {
            (mantissa, scale) = (mantissa / 10, scale - 1);
        }
        let exact = || {
            let factor = 10_i128.checked_pow(u32::try_from(-scale.min(0)).ok()?)?;
            Decimal::try_from_i128_with_scale(mantissa.checked_mul(factor)?, u32::try_from(scale.max(0)).ok()?).ok()
        };
        exact().map_or_else(|| Self::Float(nearest_float(mantissa, scale)), Self::Decimal)
    }

    /// Works like [`Self::scaled`], but returns `None` instead of losing a digit.
    pub(crate) fn exact(mut mantissa: i128, mut scale: u32) -> Option<Self> {
        loop {
            match Decimal::try_from_i128_with_scale(mantissa, scale) {
                Ok(decimal) => return Some(Self::Decimal(decimal)),
                Err(_) if mantissa == 0 => scale = Decimal::MAX_SCALE,
                Err(_) if scale > 0 && mantissa % 10 == 0 => (mantissa, scale) = (mantissa / 10, scale - 1),
                Err(_) => return None,
            }
        }
    }

    /// Returns the same number in a form whose division keeps the fraction.
    pub(crate) fn fractional(self) -> Self {
        self.decimal().map_or(self, Self::Decimal)
    }

    /// Rounds to `scale` digits after the point; a half goes away from zero.
    pub(crate) fn rounded(self, scale: u32) -> Self {
        let Some(mut decimal) = self.decimal().or_else(|| Self::parse(&self.to_string())?.decimal()) else {
            return self;
        };
        decimal.rescale(scale.min(Decimal::MAX_SCALE));
        Self::Decimal(decimal)
    }

    pub(crate) fn truncated(self) -> Option<i64> {
        match self {
            Self::Integer(value) => Some(value),
            Self::Decimal(value) => (value.mantissa() / 10_i128.pow(value.scale())).try_into().ok(),
            Self::Float(value) => (value.abs() < i64::MAX as f64).then_some(value as i64),
        }
    }

    pub(crate) fn is_zero(self) -> bool {
        self.compare(Self::Integer(0)).is_eq()
    }

    fn decimal(self) -> Option<Decimal> {
        match self {
            Self::Integer(value) => Some(value.into()),
            Self::Decimal(value) => Some(value),
            Self::Float(_) => None,
        }
    }

    fn float(self) -> f64 {
        match self {
            Self::Integer(value) => value as f64,
            Self::Decimal(value) => nearest_float(value.mantissa(), value.scale().into()),
            Self::Float(value) => value,
        }
    }

    /// Orders two numbers. NaN is above all others.
    pub(crate) fn compare(self, other: Self) -> Ordering {
        if let (Self::Integer(left), Self::Integer(right)) = (self, other) {
            return left.cmp(&right);
        }
        if let Some((left, right)) = self.decimal().zip(other.decimal()) {
            return left.cmp(&right);
        }
        let (left, right) = (self.float(), other.float());
        left.partial_cmp(&right).unwrap_or_else(|| left.is_nan().cmp(&right.is_nan()))
    }

    /// Computes in the narrowest form that holds the result.
    pub(crate) fn apply(self, operator: Arithmetic, other: Self) -> Result<Self> {
        if matches!(operator, Arithmetic::Divide | Arithmetic::Remainder) && other.is_zero() {
            return Err(Fault::Argument.because("Division by zero. NULLIF(divisor, 0) gives NULL instead."));
        }
        if let (Self::Integer(left), Self::Integer(right)) = (self, other)
            && let Some(result) = operator.on_integers(left, right)
        {
            return Ok(Self::Integer(result));
        }
        let exact = self.decimal().zip(other.decimal()).and_then(|(left, right)| operator.on_decimals(left, right));
        Ok(exact.map_or_else(|| Self::Float(operator.on_floats(self.float(), other.float())), Self::Decimal))
    }
}

fn nearest_float(mantissa: i128, scale: i64) -> f64 {
    if mantissa.unsigned_abs() < 1 << 53 && (0..=18).contains(&scale) {
        // Both operands are exact, so the quotient is rounded only once.
        return mantissa as f64 / 10_i64.pow(scale as u32) as f64;
    }
    format!("{mantissa}e{}", -scale).parse().expect("two integers around an `e` are a float")
}

impl Arithmetic {
    fn on_integers(self, left: i64, right: i64) -> Option<i64> {
        match self {
            Self::Add => left.checked_add(right),
            Self::Subtract => left.checked_sub(right),
            Self::Multiply => left.checked_mul(right),
            Self::Divide => left.checked_div(right),
            Self::Remainder => left.checked_rem(right),
        }
    }

    fn on_decimals(self, left: Decimal, right: Decimal) -> Option<Decimal> {
        let has_not_vanished = |result: &Decimal| !result.is_zero() || left.is_zero() || right.is_zero();
        match self {
            Self::Add => left.checked_add(right),
            Self::Subtract => left.checked_sub(right),
            Self::Multiply => left.checked_mul(right).filter(has_not_vanished),
            Self::Divide => left.checked_div(right).filter(has_not_vanished).map(|quotient| quotient.normalize()),
            Self::Remainder => left.checked_rem(right),
        }
    }

    fn on_floats(self, left: f64, right: f64) -> f64 {
        match self {
            Self::Add => left + right,
            Self::Subtract => left - right,
            Self::Multiply => left * right,
            Self::Divide => left / right,
            Self::Remainder => left % right,
        }
    }
}

impl fmt::Display for Number {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Integer(value) => write!(formatter, "{value}"),
            Self::Decimal(value) if value.is_zero() => write!(formatter, "{}", value.abs()),
            Self::Decimal(value) => write!(formatter, "{value}"),
            // This form writes 1e100 with an exponent.
            Self::Float(value) => write!(formatter, "{value:?}"),
        }
    }
}

//! Parses recipes: `image/ACTION,key_value,key_value/ACTION,value`.

use std::ops::RangeInclusive;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cairn_types::{BucketName, ObjectKey};

use crate::geometry::Alignment::{End, Middle, Start};
use crate::geometry::{Gravity, Point};
use crate::limits::{ACTIONS_MAX, RECIPE_BYTES_MAX, RESULT_SIDE_MAX, TEXT_CHARACTERS_MAX, WATERMARKS_MAX};
use crate::{Format, ImageError};

#[derive(Clone, Default, Debug)]
pub struct Recipe {
    pub(crate) actions: Vec<Action>,
    pub(crate) ignores_orientation: bool,
    pub(crate) format: Option<Format>,
    pub(crate) quality: Option<u8>,
    watermarks: Vec<ObjectKey>,
    is_info: bool,
}

#[derive(Clone, Debug)]
pub(crate) enum Action {
    Resize(Resize),
    Crop(Crop),
    Rotate { degrees: u32 },
    Blur(Blur),
    Sharpen { percent: u32 },
    Watermark(Mark, Placement),
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Resize {
    pub(crate) target: Target,
    pub(crate) mode: Mode,
    pub(crate) padding: Colour,
    pub(crate) may_enlarge: bool,
}

/// At least one side is given.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Target {
    Box { width: Option<u32>, height: Option<u32> },
    Sides { longer: Option<u32>, shorter: Option<u32> },
    Percent(u32),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mode {
    Fit,
    Cover,
    Fill,
    Pad,
    Distort,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Crop {
    pub(crate) offset: Point,
    /// `None`: up to the edge.
    pub(crate) width: Option<u32>,
    pub(crate) height: Option<u32>,
    pub(crate) gravity: Gravity,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Blur {
    pub(crate) radius: u32,
    pub(crate) deviation: u32,
}

impl Blur {
    /// Returns the radius that matters. Beyond four deviations, the weights change no pixel.
    pub(crate) fn reach(self) -> u32 {
        self.radius.min(4 * self.deviation)
    }
}

#[derive(Clone, Debug)]
pub(crate) enum Mark {
    /// An index into [`Recipe::watermarks`].
    Picture(usize),
    Text(Text),
}

#[derive(Clone, Debug)]
pub(crate) struct Text {
    pub(crate) characters: String,
    /// Pixels to the em.
    pub(crate) size: u32,
    pub(crate) colour: Colour,
}

#[derive(Clone, Copy, Debug)]
pub(crate) struct Placement {
    pub(crate) gravity: Gravity,
    pub(crate) margin: Point,
    /// 255 is opaque.
    pub(crate) opacity: u8,
}

/// Red, green, blue and alpha.
pub(crate) type Colour = [u8; 4];

const SWITCH: &[(&str, bool)] = &[("0", false), ("1", true)];
const MODES: &[(&str, Mode)] =
    &[("lfit", Mode::Fit), ("mfit", Mode::Cover), ("fill", Mode::Fill), ("pad", Mode::Pad), ("fixed", Mode::Distort)];
const FORMATS: &[(&str, Format)] = &[
    ("jpg", Format::Jpeg),
    ("jpeg", Format::Jpeg),
    ("png", Format::Png),
    ("webp", Format::WebP),
    ("gif", Format::Gif),
    ("bmp", Format::Bmp),
];
const GRAVITIES: &[(&str, Gravity)] = &[
    ("nw", Gravity::both(Start)),
    ("north", Gravity { across: Middle, down: Start }),
    ("ne", Gravity { across: End, down: Start }),
    ("west", Gravity { across: Start, down: Middle }),
    ("center", Gravity::both(Middle)),
    ("east", Gravity { across: End, down: Middle }),
    ("sw", Gravity { across: Start, down: End }),
    ("south", Gravity { across: Middle, down: End }),
    ("se", Gravity::both(End)),
];

impl Recipe {
    pub fn parse(text: &str) -> Result<Self, ImageError> {
        if text.len() > RECIPE_BYTES_MAX {
            return Err(ImageError::Recipe(format!("A recipe may have {RECIPE_BYTES_MAX} bytes.")));
        }
        let actions = text.strip_prefix("image/").unwrap_or_default().split('/');
        let actions: Vec<_> = actions.filter(|action| !action.is_empty()).collect();
        if !(1..=ACTIONS_MAX).contains(&actions.len()) {
            let message = format!("A recipe is image/ and 1 to {ACTIONS_MAX} actions, such as image/resize,w_400.");
            return Err(ImageError::Recipe(message));
        }
        if text.contains('|') {
            return Err(ImageError::Recipe("Only a POST can save a result with |sys/saveas.".into()));
        }
        let mut recipe = Self::default();
        for action in &actions {
            let mut parameters = Parameters::of(action);
            recipe.add(&mut parameters)?;
            parameters.finish()?;
        }
        if recipe.is_info && actions.len() > 1 {
            return Err(ImageError::Recipe("info must be the only action of its recipe.".into()));
        }
        Ok(recipe)
    }

    /// Returns whether the recipe asks for [`Header::to_json`](crate::Header::to_json) instead of a picture.
    pub fn is_info(&self) -> bool {
        self.is_info
    }

    /// Returns the keys of the pictures that the recipe needs besides its source.
    pub fn watermarks(&self) -> &[ObjectKey] {
        &self.watermarks
    }

    pub fn has_text(&self) -> bool {
        self.actions.iter().any(|action| matches!(action, Action::Watermark(Mark::Text(_), _)))
    }

    fn add(&mut self, given: &mut Parameters<'_>) -> Result<(), ImageError> {
        match given.action {
            "resize" => self.actions.push(Action::Resize(resize(given)?)),
            "crop" => self.actions.push(Action::Crop(crop(given)?)),
            "rotate" => self.actions.push(Action::Rotate { degrees: given.required_number(VALUE, 0..=360)? }),
            "blur" => {
                let (radius, deviation) = (given.required_number("r", 1..=50)?, given.required_number("s", 1..=50)?);
                self.actions.push(Action::Blur(Blur { radius, deviation }));
            }
            "sharpen" => self.actions.push(Action::Sharpen { percent: given.required_number(VALUE, 50..=399)? }),
            "watermark" => {
                let mark = self.mark(given)?;
                self.actions.push(Action::Watermark(mark, placement(given)?));
            }
            "auto-orient" => {
                self.ignores_orientation = !given.choice(VALUE, SWITCH)?.ok_or_else(|| given.lacks(VALUE))?
            }
            "format" => self.format = Some(given.choice(VALUE, FORMATS)?.ok_or_else(|| given.lacks(VALUE))?),
            "quality" => {
                let qualities = [given.number("q", 1..=100)?, given.number("Q", 1..=100)?];
                self.quality = Some(qualities.into_iter().flatten().min().ok_or_else(|| given.lacks("q"))? as u8);
            }
            "info" => self.is_info = true,
            _ => {
                return Err(given.error(
                    "unknown action. Use resize, crop, rotate, auto-orient, format, quality, blur, sharpen, watermark \
                     or info",
                ));
            }
        }
        Ok(())
    }

    fn mark(&mut self, given: &mut Parameters<'_>) -> Result<Mark, ImageError> {
        match (given.key("image")?, given.text("text")?) {
            (Some(_), None) if self.watermarks.len() == WATERMARKS_MAX => {
                Err(given.error(&format!("a recipe may use {WATERMARKS_MAX} pictures")))
            }
            (Some(key), None) if key.as_str().contains("?x-oss-process=") => {
                Err(given.error("the picture cannot have a recipe of its own. Save it in the right size first"))
            }
            (Some(key), None) => {
                self.watermarks.push(key);
                Ok(Mark::Picture(self.watermarks.len() - 1))
            }
            (None, Some(characters)) if (1..=TEXT_CHARACTERS_MAX).contains(&characters.chars().count()) => {
                // `type` names one of Alibaba's fonts. The operator's font stands in for all of them.
                given.take("type");
                let size = given.number("size", 1..=1_000)?.unwrap_or(40);
                Ok(Mark::Text(Text { characters, size, colour: given.colour()?.unwrap_or([0, 0, 0, 255]) }))
            }
            _ => Err(given.error(&format!("give either image, or text with 1 to {TEXT_CHARACTERS_MAX} characters"))),
        }
    }
}

fn resize(given: &mut Parameters<'_>) -> Result<Resize, ImageError> {
    let mut side = |name| given.number(name, 1..=RESULT_SIDE_MAX);
    let (width, height, longer, shorter) = (side("w")?, side("h")?, side("l")?, side("s")?);
    let target = match (width.or(height), longer.or(shorter), given.number("p", 1..=1_000)?) {
        (Some(_), None, None) => Target::Box { width, height },
        (None, Some(_), None) => Target::Sides { longer, shorter },
        (None, None, Some(percent)) => Target::Percent(percent),
        _ => return Err(given.error("give the size in one way: with w and h, with l and s, or with p")),
    };
    Ok(Resize {
        target,
        mode: given.choice("m", MODES)?.unwrap_or(Mode::Fit),
        padding: given.colour()?.unwrap_or([255; 4]),
        may_enlarge: given.choice("limit", SWITCH)? == Some(false),
    })
}

fn crop(given: &mut Parameters<'_>) -> Result<Crop, ImageError> {
    let mut number = |name| given.number(name, 0..=u32::MAX);
    Ok(Crop {
        offset: Point { x: number("x")?.unwrap_or(0).into(), y: number("y")?.unwrap_or(0).into() },
        width: number("w")?.filter(|side| *side > 0),
        height: number("h")?.filter(|side| *side > 0),
        gravity: given.choice("g", GRAVITIES)?.unwrap_or(const { Gravity::both(Start) }),
    })
}

fn placement(given: &mut Parameters<'_>) -> Result<Placement, ImageError> {
    let mut margin = |name| given.number(name, 0..=4_096).map(|margin| i64::from(margin.unwrap_or(10)));
    Ok(Placement {
        margin: Point { x: margin("x")?, y: margin("y")? },
        gravity: given.choice("g", GRAVITIES)?.unwrap_or(const { Gravity::both(End) }),
        opacity: ((given.number("t", 0..=100)?.unwrap_or(100) * 255 + 50) / 100) as u8,
    })
}

/// The place where a result is stored: `sys/saveas,o_KEY,b_BUCKET`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SaveAs {
    /// `None`: the bucket of the source.
    pub bucket: Option<BucketName>,
    pub key: ObjectKey,
}

impl SaveAs {
    /// Splits `RECIPE|sys/saveas,…` into the text of the recipe and the place.
    pub fn split(text: &str) -> Result<(&str, Self), ImageError> {
        let (recipe, place) = text.split_once('|').unwrap_or_default();
        let mut given = Parameters::of(place);
        if given.action != "sys/saveas" {
            return Err(ImageError::Recipe("The recipe of a POST must end with |sys/saveas,o_KEY.".into()));
        }
        let key = given.key("o")?.ok_or_else(|| given.lacks("o"))?;
        let expected = "the name of a bucket in URL-safe base64";
        let bucket = given.parsed("b", expected, &|value| BucketName::parse(&decode_text(value)?).ok())?;
        given.finish()?;
        Ok((recipe, Self { bucket, key }))
    }
}

/// Stands for the name of a parameter that has none, as in `rotate,90`.
const VALUE: &str = "the value";

/// The parameters of one action that have not been read yet.
struct Parameters<'a> {
    action: &'a str,
    unread: Vec<&'a str>,
}

impl<'a> Parameters<'a> {
    fn of(text: &'a str) -> Self {
        let (action, rest) = text.split_once(',').unwrap_or((text, ""));
        Self { action, unread: rest.split(',').filter(|parameter| !parameter.is_empty()).collect() }
    }

    fn take(&mut self, name: &str) -> Option<&'a str> {
        let split = |parameter: &'a str| parameter.split_once('_').unwrap_or((VALUE, parameter));
        let index = self.unread.iter().position(|parameter| split(parameter).0 == name)?;
        Some(split(self.unread.remove(index)).1)
    }

    fn parsed<T>(
        &mut self,
        name: &str,
        expected: &str,
        parse: &dyn Fn(&str) -> Option<T>,
    ) -> Result<Option<T>, ImageError> {
        let Some(value) = self.take(name) else { return Ok(None) };
        parse(value).map(Some).ok_or_else(|| self.error(&format!("{name} must be {expected}, but is {value:?}")))
    }

    fn number(&mut self, name: &str, range: RangeInclusive<u32>) -> Result<Option<u32>, ImageError> {
        let expected = format!("a whole number from {} to {}", range.start(), range.end());
        self.parsed(name, &expected, &|value| value.parse().ok().filter(|number| range.contains(number)))
    }

    fn required_number(&mut self, name: &str, range: RangeInclusive<u32>) -> Result<u32, ImageError> {
        self.number(name, range)?.ok_or_else(|| self.lacks(name))
    }

    fn choice<T: Copy>(&mut self, name: &str, choices: &[(&str, T)]) -> Result<Option<T>, ImageError> {
        let names: Vec<_> = choices.iter().map(|(name, _)| *name).collect();
        Ok(self.position_in(name, &names)?.map(|index| choices[index].1))
    }

    fn position_in(&mut self, name: &str, choices: &[&str]) -> Result<Option<usize>, ImageError> {
        let expected = format!("one of {}", choices.join(", "));
        self.parsed(name, &expected, &|value| choices.iter().position(|choice| choice.eq_ignore_ascii_case(value)))
    }

    fn colour(&mut self) -> Result<Option<Colour>, ImageError> {
        self.parsed("color", "six hexadecimal digits", &|value| {
            let is_valid = value.len() == 6 && !value.starts_with('+');
            u32::from_str_radix(value, 16).ok().filter(|_| is_valid).map(|rgb| (rgb << 8 | 0xFF).to_be_bytes())
        })
    }

    fn text(&mut self, name: &str) -> Result<Option<String>, ImageError> {
        self.parsed(name, "UTF-8 in URL-safe base64", &decode_text)
    }

    fn key(&mut self, name: &str) -> Result<Option<ObjectKey>, ImageError> {
        self.parsed(name, "an object's key in URL-safe base64", &|value| ObjectKey::parse(decode_text(value)?).ok())
    }

    fn finish(self) -> Result<(), ImageError> {
        match self.unread.first() {
            Some(parameter) => Err(self.error(&format!("the parameter {parameter:?} is unknown or repeated"))),
            None => Ok(()),
        }
    }

    fn lacks(&self, name: &str) -> ImageError {
        self.error(&format!("{name} is missing"))
    }

    fn error(&self, problem: &str) -> ImageError {
        ImageError::Recipe(format!("{}: {problem}.", self.action.escape_debug()))
    }
}

/// Also accepts the standard alphabet, because it has only one possible meaning.
fn decode_text(base64: &str) -> Option<String> {
    let url_safe = base64.trim_end_matches('=').replace('+', "-").replace('/', "_");
    String::from_utf8(URL_SAFE_NO_PAD.decode(url_safe).ok()?).ok()
}

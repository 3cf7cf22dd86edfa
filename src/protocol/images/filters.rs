//! The steps that compute each pixel from several others. All of them take premultiplied colours.

use fast_image_resize::images::TypedImage;
use fast_image_resize::pixels::U8x4;
use fast_image_resize::{FilterType, ResizeAlg, ResizeOptions, Resizer};

use crate::geometry::Size;
use crate::picture::Picture;
use crate::recipe::{Blur, Colour};

/// The part of a picture that a resize reads. Its edges may lie within pixels.
#[derive(Clone, Copy)]
pub(crate) struct Window {
    left: f64,
    top: f64,
    pub(crate) width: f64,
    pub(crate) height: f64,
}

impl Window {
    /// `shares` are the fractions of the width and of the height that the window covers.
    pub(crate) fn centred(size: Size, shares: [f64; 2]) -> Self {
        let (all_across, all_down) = (f64::from(size.width), f64::from(size.height));
        let (width, height) = (all_across * shares[0], all_down * shares[1]);
        Self { left: (all_across - width) / 2.0, top: (all_down - height) / 2.0, width, height }
    }

    pub(crate) fn transposed(self) -> Self {
        Self { left: self.top, top: self.left, width: self.height, height: self.width }
    }

    pub(crate) fn reduced(self, divisor: u32) -> Self {
        let [left, top, width, height] = [self.left, self.top, self.width, self.height].map(|x| x / f64::from(divisor));
        Self { left, top, width, height }
    }
}

pub(crate) fn resize(mut picture: Picture, window: Window, size: Size) -> Picture {
    let options = ResizeOptions::new().resize_alg(ResizeAlg::Convolution(FilterType::Lanczos3)).use_alpha(false);
    let options = options.crop(window.left, window.top, window.width, window.height);
    let mut resized = Picture::transparent(size);
    let Size { width, height } = picture.size;
    // The resizer's own buffer is a `TypedImage`. A `TypedImageRef` here would have its kernels compiled twice.
    let from = TypedImage::<U8x4>::from_buffer(width, height, picture.bytes_mut());
    let to = TypedImage::<U8x4>::from_buffer(size.width, size.height, resized.bytes_mut());
    let (from, mut to) = from.ok().zip(to.ok()).expect("a picture has the pixels of its size");
    Resizer::new().resize_typed(&from, &mut to, &options).expect("the window lies in the picture");
    resized
}

/// Turns clockwise around the centre. The corners of the canvas stay transparent.
pub(crate) fn rotate(picture: &Picture, degrees: u32, canvas: Size) -> Picture {
    let (sin, cos) = f64::from(degrees).to_radians().sin_cos();
    let (width, height) = (f64::from(picture.size.width), f64::from(picture.size.height));
    let mut rotated = Picture::transparent(canvas);
    for (row, pixels) in rotated.pixels.chunks_mut(canvas.width as usize).enumerate() {
        let down = row as f64 + 0.5 - f64::from(canvas.height) / 2.0;
        for (column, pixel) in pixels.iter_mut().enumerate() {
            let across = column as f64 + 0.5 - f64::from(canvas.width) / 2.0;
            let (x, y) = (across * cos + down * sin + width / 2.0, down * cos - across * sin + height / 2.0);
            if (0.0..width).contains(&x) && (0.0..height).contains(&y) {
                *pixel = interpolate(picture, [x, y]);
            }
        }
    }
    rotated
}

/// Mixes the four pixels around a position.
fn interpolate(picture: &Picture, position: [f64; 2]) -> Colour {
    let [x, y] = position.map(|value| (value - 0.5).max(0.0));
    let (left, top) = (x as usize, y as usize);
    let (right, bottom) = ((left + 1).min(picture.width() - 1), (top + 1).min(picture.height() - 1));
    let (across, down) = ((x - left as f64) as f32, (y - top as f64) as f32);
    let (upper, lower) = (picture.row(top), picture.row(bottom));
    std::array::from_fn(|channel| {
        let mix =
            |row: &[Colour]| f32::from(row[left][channel]) * (1.0 - across) + f32::from(row[right][channel]) * across;
        (mix(upper) * (1.0 - down) + mix(lower) * down + 0.5) as u8
    })
}

/// Applies a Gaussian filter to one row at a time, first down and then across. Pixels at the edges repeat outwards.
pub(crate) fn blur(picture: &Picture, blur: Blur) -> Picture {
    let (radius, width) = (blur.reach() as usize, picture.width());
    let weight = |tap: usize| (-0.5 * ((tap as f32 - radius as f32) / blur.deviation as f32).powi(2)).exp();
    let total: f32 = (0..=2 * radius).map(weight).sum();
    let weights: Vec<f32> = (0..=2 * radius).map(|tap| weight(tap) / total).collect();

    let mut blurred = Picture::transparent(picture.size);
    let mut padded = vec![[0.0; 4]; width + 2 * radius];
    let mut sums = vec![0.0; 4 * width];
    for (y, row) in blurred.bytes_mut().chunks_mut(4 * width).enumerate() {
        padded.fill([0.0; 4]);
        for (tap, weight) in weights.iter().enumerate() {
            let source = picture.row((y + tap).saturating_sub(radius).min(picture.height() - 1));
            add_weighted(padded[radius..].as_flattened_mut(), source.as_flattened(), *weight);
        }
        let (first, last) = (padded[radius], padded[radius + width - 1]);
        padded[..radius].fill(first);
        padded[radius + width..].fill(last);
        sums.fill(0.5);
        for (tap, weight) in weights.iter().enumerate() {
            add_weighted(&mut sums, padded[tap..].as_flattened(), *weight);
        }
        row.iter_mut().zip(&sums).for_each(|(value, sum)| *value = *sum as u8);
    }
    blurred
}

fn add_weighted(sums: &mut [f32], values: &[impl Copy + Into<f32>], weight: f32) {
    sums.iter_mut().zip(values).for_each(|(sum, value)| *sum += (*value).into() * weight);
}

/// Applies an unsharp mask: adds `percent` of the difference between the picture and a blurred copy.
pub(crate) fn sharpen(picture: &Picture, percent: u32) -> Picture {
    let mut result = blur(picture, Blur { radius: 3, deviation: 1 });
    let amount = percent as f32 / 100.0;
    for (value, original) in result.bytes_mut().iter_mut().zip(picture.pixels.as_flattened()) {
        *value = (f32::from(*original) + (f32::from(*original) - f32::from(*value)) * amount + 0.5) as u8;
    }
    result
}

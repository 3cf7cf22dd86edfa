//! A table of ratios with their goals.

pub(crate) struct Figure {
    pub(crate) name: &'static str,
    pub(crate) value: f64,
    pub(crate) base: f64,
    pub(crate) goal: &'static str,
}

impl Figure {
    pub(crate) fn print_head() {
        println!("| Measurement | Value | Compared with | Ratio | Goal |\n|---|---|---|---|---|");
    }

    pub(crate) fn print(self) {
        let Self { name, value, base, goal } = self;
        println!("| {name} | {value:.2} | {base:.2} | {:.3} | {goal} |", value / base);
    }
}

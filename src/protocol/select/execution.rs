//! Applies a query to one record after the other: filters, then selects or aggregates.

use cairn_types::s3::select::{InputFormat, SelectRequest};

use crate::error::Result;
use crate::evaluate::{Accumulator, Scope};
use crate::host::{Job, Room};
use crate::input::{Record, VisitField};
use crate::limits::FLUSH_EVERY_RECORDS;
use crate::output::Output;
use crate::sql::Query;
use crate::value::Value;

pub(crate) struct Execution<'a> {
    pub(crate) query: &'a Query,
    /// Records of the object that are done.
    pub(crate) records: u64,
    job: &'a Job<'a>,
    output: Output<'a>,
    accumulators: Vec<Accumulator<'a>>,
    /// Records that LIMIT still allows in the result.
    wanted: u64,
    /// The memory for computed text.
    room: Room<'a>,
}

impl<'a> Execution<'a> {
    pub(crate) fn new(job: &'a Job<'a>, query: &'a Query, request: &'a SelectRequest) -> Result<Self> {
        let accumulators = query.aggregates.iter().map(|(aggregate, argument)| {
            let is_untyped = matches!(request.input, InputFormat::Csv(_)) && argument.passes_on_a_column();
            Ok(Accumulator::new(*aggregate, is_untyped, job.room(0)?))
        });
        Ok(Self {
            query,
            records: 0,
            job,
            output: Output::new(job, &request.output)?,
            accumulators: accumulators.collect::<Result<_>>()?,
            wanted: query.limit.unwrap_or(u64::MAX),
            room: job.room(0)?,
        })
    }

    pub(crate) fn wants_more(&self) -> bool {
        self.wanted > 0
    }

    pub(crate) fn take(&mut self, record: &dyn Record) -> Result<()> {
        self.job.check_running()?;
        let scope = Scope::new(self.job, record, &self.room);
        if self.query.filter.as_ref().map_or(Ok(Some(true)), |filter| scope.truth(filter))? == Some(true) {
            for (accumulator, (_, argument)) in self.accumulators.iter_mut().zip(&self.query.aggregates) {
                accumulator.add(&scope.value(argument)?)?;
            }
            if self.accumulators.is_empty() {
                self.select(record)?;
            }
        }
        self.records += 1;
        if self.records.is_multiple_of(FLUSH_EVERY_RECORDS) { self.output.flush() } else { Ok(()) }
    }

    fn select(&mut self, record: &dyn Record) -> Result<()> {
        if self.query.items.is_empty() {
            record.for_each_field(&mut |name, value| self.output.field(name, value))?;
        }
        for item in &self.query.items {
            self.output.field(Some(&item.name), Scope::new(self.job, record, &self.room).value(&item.expression)?)?;
        }
        self.wanted -= 1;
        self.output.end_record()
    }

    pub(crate) fn finish(mut self) -> Result<()> {
        if !self.accumulators.is_empty() && self.wants_more() {
            let totals = Totals(std::mem::take(&mut self.accumulators));
            self.select(&totals)?;
        }
        self.output.flush()
    }
}

/// The results of the aggregates, as the one record from which the query selects.
struct Totals<'a>(Vec<Accumulator<'a>>);

impl Record for Totals<'_> {
    fn column(&self, slot: usize) -> Result<Value<'_>> {
        self.0[slot].result()
    }

    fn for_each_field(&self, visit: VisitField<'_>) -> Result<()> {
        self.0.iter().try_for_each(|total| visit(None, total.result()?))
    }
}

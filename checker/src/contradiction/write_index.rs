//! The writes to one register, indexed to answer: which write can a read have seen, and was it overwritten in between?

/// A write: the number of its value, its invocation, its end (`u32::MAX` if pending), and its index among the operations.
pub(crate) type Write = (u32, u32, u32, u32);

/// Times are positions; -1 is before all events.
pub(crate) struct WriteIndex {
    /// By value, then by invocation.
    by_value: Vec<Write>,
    /// Where each value starts in `by_value`, and its length.
    starts: Vec<usize>,
    /// For each of `by_value`: the end and index of the write of that value that ended last so far.
    last_to_end: Vec<(u32, u32)>,
    /// Completed writes by invocation, each with the end and index of the first to end from there on.
    first_to_end: Vec<(u32, (u32, u32))>,
}

impl WriteIndex {
    pub(crate) fn new(mut writes: Vec<Write>) -> WriteIndex {
        writes.sort_unstable_by_key(|&(_, invoked, ..)| invoked);
        let completed = writes.iter().filter(|&&(_, _, end, _)| end != u32::MAX);
        let mut first_to_end: Vec<_> = completed
            .map(|&(_, invoked, end, at)| (invoked, (end, at)))
            .collect();
        for i in (1..first_to_end.len()).rev() {
            first_to_end[i - 1].1 = first_to_end[i - 1].1.min(first_to_end[i].1);
        }
        // A counting sort, since the numbers of values are dense.
        let values = writes.iter().map(|&(value, ..)| value as usize + 1).max();
        let mut starts = vec![0; values.unwrap_or(0) + 1];
        writes
            .iter()
            .for_each(|&(value, ..)| starts[value as usize + 1] += 1);
        (1..starts.len()).for_each(|value| starts[value] += starts[value - 1]);
        let (mut next, mut by_value, mut last_to_end) =
            (starts.clone(), writes.clone(), vec![(0, 0); writes.len()]);
        for write @ (value, _, end, at) in writes {
            let i = next[value as usize];
            next[value as usize] += 1;
            by_value[i] = write;
            let earlier = last_to_end[starts[value as usize]..i].last();
            last_to_end[i] = earlier.map_or((end, at), |&earlier| earlier.max((end, at)));
        }
        WriteIndex {
            by_value,
            starts,
            last_to_end,
            first_to_end,
        }
    }

    /// The writes of a value that were invoked before `deadline`.
    pub(crate) fn begun(&self, value: u32, deadline: u32) -> &[Write] {
        let Some(&[from, to, ..]) = self.starts.get(value as usize..) else {
            return &[];
        };
        let all = &self.by_value[from..to];
        &all[..all.partition_point(|&(_, invoked, ..)| invoked < deadline)]
    }

    /// The end and index of the last of those to end: it leaves the least time for an overwrite.
    pub(crate) fn last_to_end(&self, value: u32, deadline: u32) -> Option<(i64, u32)> {
        let last = self.begun(value, deadline).len().checked_sub(1)?;
        let (end, at) = self.last_to_end[self.starts[value as usize] + last];
        Some((end.into(), at))
    }

    /// The first write to end that lies wholly between two moments.
    pub(crate) fn first_between(&self, after: i64, before: u32) -> Option<u32> {
        let later = self
            .first_to_end
            .partition_point(|&(invoked, _)| i64::from(invoked) <= after);
        let &(_, (end, at)) = self.first_to_end.get(later)?;
        (end < before).then_some(at)
    }
}

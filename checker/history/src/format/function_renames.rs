//! The user's mapping of function names (`--functions`).

use std::str::FromStr;

/// Other names for functions: `get=read,put=write`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Functions(Vec<(String, String)>);

impl Functions {
    /// What the function of this name is called here, if that was said.
    pub(super) fn get(&self, name: &str) -> Option<&str> {
        let found = self.0.iter().find(|(theirs, _)| theirs == name);
        found.map(|(_, ours)| ours.as_str())
    }
}

impl FromStr for Functions {
    type Err = String;

    fn from_str(text: &str) -> Result<Functions, String> {
        let parts = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        let named = parts.map(|part| match part.split_once('=') {
            Some((theirs, ours)) if !theirs.is_empty() && !ours.is_empty() => {
                Ok((theirs.trim().to_owned(), ours.trim().to_owned()))
            }
            _ => Err(format!("`{part}`: expected THEIRS=OURS, such as get=read")),
        });
        named.collect::<Result<_, _>>().map(Functions)
    }
}

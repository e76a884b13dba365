//! Picks the file to damage: each kind of file has its turn, so that a rare one is hit as often as the log.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::SystemTime;
use std::{fs, io};

use partita_generator::random;
use rand::seq::SliceRandom as _;

use super::corruption::{Damage, DamageKind, damage, files};
use super::file_kind::file_kind;
use super::file_pattern::FilePattern;

/// How much of a node's data is remembered for a rollback.
const EARLIER_BYTES_MAX: u64 = 256 << 20;

/// The damage to one node's data.
#[derive(Debug, Default)]
pub(crate) struct DamageTurns {
    /// Older files are the node's configuration, which it did not write.
    pub(crate) first_start: Option<SystemTime>,
    /// How often each kind of file was hit.
    hits: BTreeMap<String, u32>,
    /// What files had in them a moment ago.
    earlier: BTreeMap<PathBuf, Vec<u8>>,
}

impl DamageTurns {
    /// The files that match, or else all that the node has written, with their sizes.
    fn candidates(&self, folder: &Path, matching: Option<&FilePattern>) -> io::Result<Vec<(PathBuf, u64)>> {
        let candidate = |file: PathBuf| {
            let found = folder.join(&file).metadata().ok()?;
            let is_wanted =
                matching.map_or(found.modified().ok() >= self.first_start, |it| it.matches(&file));
            (is_wanted && found.len() > 0).then_some((file, found.len()))
        };
        Ok(files(folder)?.into_iter().filter_map(candidate).collect())
    }

    /// Notes the content to which the next damage may roll a block back.
    pub(crate) fn remember(&mut self, folder: &Path, matching: Option<&FilePattern>) -> io::Result<()> {
        let mut files = self.candidates(folder, matching)?;
        files.sort_by_key(|(_, length)| *length);
        let mut bytes = 0;
        let fitting = files.into_iter().take_while(|(_, length)| {
            bytes += length;
            bytes <= EARLIER_BYTES_MAX
        });
        // The node runs, and may remove one.
        let read = |(file, _)| fs::read(folder.join(&file)).ok().map(|content| (file, content));
        self.earlier = fitting.filter_map(read).collect();
        Ok(())
    }

    /// Damages a file of a kind that was hit least. `None` if no file can have this damage.
    pub(crate) fn damage(
        &mut self,
        folder: &Path,
        kind: DamageKind,
        matching: Option<&FilePattern>,
        seed: u64,
    ) -> io::Result<Option<Damage>> {
        let mut rng = random(seed, "rot");
        let mut by_kind = BTreeMap::<String, Vec<PathBuf>>::new();
        for (file, _) in self.candidates(folder, matching)? {
            by_kind.entry(file_kind(&file)).or_default().push(file);
        }
        let mut by_kind = Vec::from_iter(by_kind);
        by_kind.shuffle(&mut rng);
        by_kind.sort_by_key(|(name, _)| self.hits.get(name).copied());
        for (name, mut files) in by_kind {
            files.shuffle(&mut rng);
            for file in files {
                let earlier = self.earlier.get(&file).map(Vec::as_slice);
                if let Some(damage) = damage(folder, &file, kind, earlier, &mut rng)? {
                    *self.hits.entry(name).or_default() += 1;
                    return Ok(Some(damage));
                }
            }
        }
        Ok(None)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kind_of_file_has_its_turn_and_the_configuration_has_none() {
        let folder = tempfile::tempdir().unwrap();
        let logs = (0..20).map(|number| format!("{number}.log"));
        for name in logs.chain(["index", "7.snap", "node.conf"].map(String::from)) {
            fs::write(folder.path().join(name), "content").unwrap();
        }
        let configuration = fs::File::open(folder.path().join("node.conf")).unwrap();
        configuration.set_modified(SystemTime::UNIX_EPOCH).unwrap();
        let mut turns = DamageTurns {
            first_start: Some(SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(1)),
            ..DamageTurns::default()
        };
        for round in 0..5 {
            let mut kinds = [0, 1, 2].map(|seed| {
                let damage = turns.damage(folder.path(), DamageKind::Flip, None, 3 * round + seed);
                file_kind(&damage.unwrap().unwrap().file)
            });
            kinds.sort();
            assert_eq!(kinds, ["#.log", "#.snap", "index"]);
        }
    }

    #[test]
    fn a_block_is_rolled_back_to_what_it_was() {
        let folder = tempfile::tempdir().unwrap();
        let (pages, mut turns) = (folder.path().join("pages"), DamageTurns::default());
        let content = |middle| [[1; 4_096], [middle; 4_096], [3; 4_096]].concat();
        fs::write(&pages, content(2)).unwrap();
        fs::write(folder.path().join("unchanged"), "content").unwrap();
        turns.remember(folder.path(), None).unwrap();
        fs::write(&pages, content(9)).unwrap();
        let mut roll_back = || {
            turns
                .damage(folder.path(), DamageKind::Rollback, None, 1)
                .unwrap()
        };
        let damage = roll_back().unwrap();
        assert!(fs::read(&pages).unwrap() == content(2));
        assert!(damage.restore(folder.path()).unwrap() && fs::read(&pages).unwrap() == content(9));
        assert!(roll_back().is_some(), "one fault may roll back several blocks");
        assert_eq!(roll_back(), None, "no other block has changed");
    }
}

//! Finds the clock functions in the vDSO, and writes and removes ours. The vDSO is the same in all 64-bit processes of a machine, so
//! our own shows its layout.

use std::fs::File;
use std::io;
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::sync::OnceLock;

use super::distorted_clocks::{self, LENGTH};
use crate::clock::{CLOCKS, Distortion};
use crate::procfs;
use crate::ptrace::Tracee;

/// A jump to any place within 2 GiB: its code, and the distance.
const JUMP: u8 = 0xe9;
const JUMP_LENGTH: usize = 5;
/// The instruction that makes a system call.
const SYSTEM_CALL: [u8; 2] = [0x0f, 0x05];

/// The vDSO as the kernel made it.
#[derive(Debug)]
pub struct Image {
    bytes: Vec<u8>,
    /// Where `clock_gettime`, `gettimeofday` and `time` begin.
    entries: [usize; 3],
    /// Where our code goes.
    site: usize,
    symbols: Vec<Symbol>,
    /// Where a system call can be made.
    system_call: usize,
}

/// The state of a process's vDSO.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VdsoState {
    /// The vDSO is as the kernel made it.
    Pristine,
    /// The vDSO has our code, which distorts its monotonic clock like this.
    Patched(Distortion),
    /// An unknown vDSO: the process is a 32-bit one, or another tool has patched it.
    Foreign,
}

impl Image {
    /// This process's own.
    pub fn own() -> Result<&'static Image, &'static str> {
        static OWN: OnceLock<Result<Image, &'static str>> = OnceLock::new();
        let own = OWN.get_or_init(|| {
            let pid = std::process::id().cast_signed();
            let mapped = procfs::vdso(pid).ok().flatten();
            let mapped = mapped.ok_or("this process has no vDSO")?;
            let bytes = read(pid, &mapped).map_err(|_| "/proc/self/mem can't be read")?;
            Image::parse(bytes)
        });
        own.as_ref().map_err(|why| *why)
    }

    fn parse(bytes: Vec<u8>) -> Result<Image, &'static str> {
        let symbols = symbols(&bytes).ok_or("the vDSO has no symbol table")?;
        let symbol = |name: &str| symbols.iter().find(|symbol| symbol.name == name);
        let find = |name| symbol(name).ok_or("the vDSO lacks a function that reads the clock");
        let gettime = find("__vdso_clock_gettime")?;
        let entries = [
            gettime.begin,
            find("__vdso_gettimeofday")?.begin,
            find("__vdso_time")?.begin,
        ];
        // The rest of the image's last page is unused, so our code goes there. Only the first bytes of the replaced
        // functions change, so a thread inside one still returns correctly.
        let end = bytes.len() - bytes.iter().rev().take_while(|byte| **byte == 0).count();
        let behind = (end + 16).next_multiple_of(16);
        let within = (gettime.begin + JUMP_LENGTH).next_multiple_of(16);
        let site = if behind + LENGTH <= bytes.len() {
            behind
        } else if within + LENGTH <= gettime.begin + gettime.length {
            within
        } else {
            return Err("the vDSO has no room for our code");
        };
        let mut image = Image {
            bytes,
            entries,
            site,
            symbols,
            system_call: 0,
        };
        let calls = image
            .bytes
            .windows(2)
            .enumerate()
            .filter(|(_, window)| *window == SYSTEM_CALL);
        let free = |at: usize| {
            image
                .ours()
                .iter()
                .all(|range| at + 2 <= range.start || at >= range.end)
        };
        image.system_call = calls
            .map(|(at, _)| at)
            .find(|&at| free(at))
            .ok_or("the vDSO makes no system call")?;
        Ok(image)
    }

    /// What we write to.
    fn ours(&self) -> [Range<usize>; 4] {
        let entry = |entry: usize| entry..entry + JUMP_LENGTH;
        let [gettime, of_day, time] = self.entries;
        [
            self.site..self.site + LENGTH,
            entry(gettime),
            entry(of_day),
            entry(time),
        ]
    }

    /// The offset of `clock_gettime`.
    pub fn clock_gettime(&self) -> u64 {
        self.entries[0] as u64
    }

    /// The offset of a `syscall` instruction that no patch overwrites.
    pub fn system_call(&self) -> u64 {
        self.system_call as u64
    }

    /// The vDSO of a process whose clocks are distorted so.
    fn patched(&self, epoch: &[i64; CLOCKS], wall: Distortion, monotonic: Distortion) -> Vec<u8> {
        let mut bytes = self.bytes.clone();
        bytes[self.site..self.site + LENGTH].copy_from_slice(&distorted_clocks::code(epoch, wall, monotonic));
        for (entry, function) in self.entries.into_iter().zip(distorted_clocks::entries()) {
            // The distance is counted from behind the jump; both places are within one image.
            let distance = (self.site + function) as i64 - (entry + JUMP_LENGTH) as i64;
            let distance = i32::try_from(distance).unwrap_or(0);
            bytes[entry] = JUMP;
            bytes[entry + 1..entry + JUMP_LENGTH].copy_from_slice(&distance.to_le_bytes());
        }
        bytes
    }

    /// Looks at a process's vDSO, mapped there.
    pub fn state(&self, pid: i32, mapped: &Range<u64>) -> io::Result<VdsoState> {
        let mut bytes = read(pid, mapped)?;
        if bytes == self.bytes {
            return Ok(VdsoState::Pristine);
        }
        if bytes.len() != self.bytes.len() {
            return Ok(VdsoState::Foreign);
        }
        let distortion =
            distorted_clocks::monotonic(&bytes[self.site..]).ok_or(io::ErrorKind::InvalidData)?;
        for range in self.ours() {
            bytes[range.clone()].copy_from_slice(&self.bytes[range]);
        }
        Ok(if bytes == self.bytes {
            VdsoState::Patched(distortion)
        } else {
            VdsoState::Foreign
        })
    }

    /// Patches a process's vDSO. All its threads must be stopped outside it.
    pub fn put(
        &self,
        pid: i32,
        mapped: &Range<u64>,
        epoch: &[i64; CLOCKS],
        distortions: (Distortion, Distortion),
    ) -> io::Result<()> {
        self.write(pid, mapped, &self.patched(epoch, distortions.0, distortions.1))
    }

    /// Restores a process's vDSO. All its threads must be stopped outside it.
    pub fn restore(&self, pid: i32, mapped: &Range<u64>) -> io::Result<()> {
        self.write(pid, mapped, &self.bytes)
    }

    fn write(&self, pid: i32, mapped: &Range<u64>, bytes: &[u8]) -> io::Result<()> {
        let memory = Tracee(pid).memory()?;
        for range in self.ours() {
            memory.write_all_at(&bytes[range.clone()], mapped.start + range.start as u64)?;
        }
        Ok(())
    }

    /// Replaces every function of the vDSO at this address, in a process whose program has not begun. `entry` says where in `code`
    /// the function of a name begins. A function that it does not know is removed from the symbol table.
    pub(super) fn redirect(
        &self,
        process: Tracee,
        address: u64,
        code: &[u8],
        entry: impl Fn(&str) -> Option<usize>,
    ) -> io::Result<()> {
        assert!(code.len() <= LENGTH);
        let mut bytes = self.bytes.clone();
        bytes[self.site..][..code.len()].copy_from_slice(code);
        for function in self.symbols.iter().filter(|symbol| symbol.length > 0) {
            match entry(&function.name).map(|entry| (self.site + entry) as u64) {
                Some(begin) => bytes[function.listed_at..][..8].copy_from_slice(&begin.to_le_bytes()),
                // This clears its address and the two bytes before, which name its section. Loaders skip such a symbol.
                None => bytes[function.listed_at - 2..][..10].fill(0),
            }
        }
        process.memory()?.write_all_at(&bytes, address)
    }
}

fn read(pid: i32, range: &Range<u64>) -> io::Result<Vec<u8>> {
    let length = usize::try_from(range.end - range.start).map_err(io::Error::other)?;
    let mut bytes = vec![0; length];
    File::open(format!("/proc/{pid}/mem"))?.read_exact_at(&mut bytes, range.start)?;
    Ok(bytes)
}

#[derive(Debug)]
struct Symbol {
    name: String,
    /// Where the table says where it begins.
    listed_at: usize,
    begin: usize,
    length: usize,
}

/// The functions that an ELF image exports (elf(5)), by way of its section headers.
fn symbols(image: &[u8]) -> Option<Vec<Symbol>> {
    const DYNSYM: u64 = 11;
    const HEADER_LENGTH: usize = 64;
    const SYMBOL_LENGTH: usize = 24;
    let number = |at: usize, length: usize| -> Option<u64> {
        let bytes = image.get(at..at.checked_add(length)?)?;
        Some(
            bytes
                .iter()
                .rev()
                .fold(0, |number, byte| number << 8 | u64::from(*byte)),
        )
    };
    let place = |at: usize, length: usize| usize::try_from(number(at, length)?).ok();
    if image.get(..4)? != b"\x7fELF" {
        return None;
    }
    let (headers, count) = (place(0x28, 8)?, place(0x3c, 2)?);
    let header = |index: usize| headers.checked_add(index.checked_mul(HEADER_LENGTH)?);
    let (begin, length, names) = (0..count).find_map(|index| {
        let at = header(index)?;
        if number(at + 4, 4)? != DYNSYM {
            return None;
        }
        let names = place(header(place(at + 0x28, 4)?)? + 0x18, 8)?;
        Some((place(at + 0x18, 8)?, place(at + 0x20, 8)?, names))
    })?;
    let all = (0..length / SYMBOL_LENGTH).filter_map(|index| {
        let at = begin + index * SYMBOL_LENGTH;
        let name = image.get(names.checked_add(place(at, 4)?)?..)?;
        let name = name.split(|byte| *byte == 0).next()?;
        let (begin, length) = (place(at + 8, 8)?, place(at + 16, 8)?);
        image.get(begin..begin.checked_add(length)?)?;
        Some(Symbol {
            name: String::from_utf8_lossy(name).into_owned(),
            listed_at: at + 8,
            begin,
            length,
        })
    });
    Some(all.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn our_own_vdso_has_what_we_need() {
        let image = Image::own().expect("a vDSO");
        let names: Vec<_> = symbols(&image.bytes)
            .unwrap()
            .into_iter()
            .map(|symbol| symbol.name)
            .collect();
        assert!(names.contains(&"__vdso_clock_gettime".to_owned()), "{names:?}");
        let patched = image.patched(&[0; CLOCKS], Distortion::NONE, Distortion::NONE);
        let changed: Vec<_> = (0..patched.len())
            .filter(|&at| patched[at] != image.bytes[at])
            .collect();
        let ours = image.ours();
        assert!(
            changed
                .iter()
                .all(|at| ours.iter().any(|range| range.contains(at)))
        );
        assert_eq!(
            &image.bytes[image.system_call..image.system_call + 2],
            SYSTEM_CALL
        );
    }

    #[test]
    fn without_free_space_the_patch_overwrites_the_function() {
        let mut bytes = Image::own().expect("a vDSO").bytes.clone();
        let last = bytes.len() - 1;
        bytes[last] = 1;
        let image = Image::parse(bytes).expect("room in clock_gettime");
        assert!(image.site > image.entries[0] && image.site < image.entries[0] + 64);
    }

    #[test]
    fn an_invalid_elf_image_is_refused() {
        let own = &Image::own().expect("a vDSO").bytes;
        assert!(Image::parse(Vec::new()).is_err());
        assert!(Image::parse(vec![0; 8192]).is_err());
        for length in (0..own.len()).step_by(97) {
            // It may be accepted or rejected, but is never read beyond its end.
            let _ = Image::parse(own[..length].to_vec());
        }
    }
}

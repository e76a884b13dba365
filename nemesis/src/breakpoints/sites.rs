//! The places in a program that can have a breakpoint: the entries of functions, and the instructions before and after each lock.
//! Compilers inline most small functions, so entries alone would miss the gap between an unlock and the next lock.

use std::collections::{BTreeMap, HashMap};
use std::fs::File;
use std::os::unix::fs::MetadataExt;
use std::sync::Arc;

use iced_x86::{Decoder, DecoderOptions, Instruction, Mnemonic, OpKind};
use parking_lot::Mutex;
use partita_history::printable;
use rand::seq::SliceRandom;
use serde::{Deserialize, Serialize};

use super::names::{self, Name};
use super::symbols::{Function, Program};
use crate::procfs;

pub(super) const INT3: u8 = 0xcc;
/// In a larger program, the seed picks functions with this many bytes. Reading more would take a good part of a short fault.
const CODE_MAX: u64 = 4 << 20;
const CACHED_MAX: usize = 64;

/// Which sites a fault wants.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Wanted {
    /// The entry of each function of this name.
    Entry(String),
    /// All in the functions of these names.
    Within(Vec<String>),
    /// All but those of libraries.
    All { seed: u64 },
}

/// Why a program gets no breakpoints, as a sentence.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Unfit {
    Program(String),
    /// The program could have breakpoints, but has no function of a wanted name.
    Name(String),
}

#[derive(Clone, Copy, Debug)]
pub(super) struct Site {
    pub(super) address: u64,
    /// What a breakpoint replaces.
    pub(super) byte: u8,
    symbol: usize,
}

#[derive(Debug)]
pub(super) struct Sites {
    /// In the order of their addresses.
    pub(super) all: Vec<Site>,
    /// The address at which the program starts.
    pub(super) entry: u64,
    /// The name of its file.
    pub(super) program: String,
    symbols: Vec<String>,
    is_go: bool,
}

impl Sites {
    /// The sites in the program of a process, or `None` if the process is gone. Nodes mostly share a program, so it is read once.
    pub(super) fn of(process: i32, wanted: &Wanted) -> Option<Result<Arc<Sites>, Unfit>> {
        type Key = (u64, u64, i64, Wanted);
        static CACHE: Mutex<BTreeMap<Key, Result<Arc<Sites>, Unfit>>> = Mutex::new(BTreeMap::new());
        let (file, path) = (
            procfs::executable(process).ok()?,
            std::fs::read_link(format!("/proc/{process}/exe")).ok()?,
        );
        let (status, name, mut cache) = (
            file.metadata().ok()?,
            path.file_name()?.to_string_lossy(),
            CACHE.lock(),
        );
        if cache.len() > CACHED_MAX {
            cache.clear();
        }
        let known = cache.entry((status.dev(), status.ino(), status.mtime(), wanted.clone()));
        Some(
            known
                .or_insert_with(|| Sites::read(file, &printable(&name), wanted).map(Arc::new))
                .clone(),
        )
    }

    fn read(file: File, name: &str, wanted: &Wanted) -> Result<Sites, Unfit> {
        let file = object::ReadCache::new(file);
        let program = Program::read(&file).map_err(|why| Unfit::Program(format!("`{name}` {why}")))?;
        let functions = choose(&program, wanted).map_err(|missing| {
            Unfit::Name(format!(
                "`{name}` has no function `{}`; if the compiler has inlined it, name its caller",
                printable(missing)
            ))
        })?;
        let (mut all, mut callees) = (Vec::new(), HashMap::new());
        for (symbol, function) in functions.iter().enumerate() {
            let Some(code) = program
                .code(function.address)
                .and_then(|it| it.get(..function.size as usize))
            else {
                continue;
            };
            let mut addresses = in_function(code, function.address, |call| {
                let target = if call.is_ip_rel_memory_operand() {
                    call.ip_rel_memory_address()
                } else {
                    call.near_branch_target()
                };
                *callees
                    .entry(target)
                    .or_insert_with(|| callee(&program, target).is_some_and(names::is_sharing))
            });
            if matches!(wanted, Wanted::Entry(_)) {
                addresses.truncate(1);
            }
            all.extend(addresses.into_iter().filter_map(|address| {
                let byte = *code.get((address - function.address) as usize)?;
                (byte != INT3).then_some(Site {
                    address,
                    byte,
                    symbol,
                })
            }));
        }
        all.sort_by_key(|it| it.address);
        all.dedup_by_key(|it| it.address);
        if all.is_empty() {
            return Err(Unfit::Program(format!(
                "`{name}` has no safe place for a breakpoint there"
            )));
        }
        Ok(Sites {
            all,
            entry: program.entry,
            program: name.to_owned(),
            symbols: functions.iter().map(|it| it.symbol.to_owned()).collect(),
            is_go: program.is_go,
        })
    }

    /// The name of the function that a site is in.
    pub(super) fn function(&self, site: usize) -> String {
        printable(&names::readable(&self.symbols[self.all[site].symbol], self.is_go)).into()
    }
}

/// The error is a name that no function has.
fn choose<'a, 'w>(program: &'a Program<'a>, wanted: &'w Wanted) -> Result<Vec<&'a Function<'a>>, &'w str> {
    let named = |text: &'w String| {
        let name = Name::new(text);
        let found = Vec::from_iter(
            program
                .functions
                .iter()
                .filter(|it| name.fits(it.symbol, program.is_go)),
        );
        if found.is_empty() {
            Err(text.as_str())
        } else {
            Ok(found)
        }
    };
    match wanted {
        Wanted::Entry(name) => named(name),
        Wanted::Within(names) => Ok(names.iter().map(named).collect::<Result<Vec<_>, _>>()?.concat()),
        Wanted::All { seed } => {
            let (mut all, mut bytes) = (Vec::from_iter(&program.functions), 0_u64);
            all.shuffle(&mut partita_generator::random(*seed, "functions"));
            let own = all
                .into_iter()
                .filter(|it| !names::is_library(it.symbol, program.is_go));
            Ok(Vec::from_iter(own.take_while(|it| {
                bytes = bytes.saturating_add(it.size);
                bytes <= CODE_MAX
            })))
        }
    }
}

/// The symbol at this address, or that of the shared library to which a slot or a stub at this address leads.
fn callee<'a>(program: &Program<'a>, address: u64) -> Option<&'a str> {
    if let Ok(at) = program.functions.binary_search_by_key(&address, |it| it.address) {
        return Some(program.functions[at].symbol);
    }
    let slot = match program.code(address) {
        Some(stub) => Decoder::with_ip(64, stub, address, DecoderOptions::NONE)
            .iter()
            .find(|it| it.mnemonic() != Mnemonic::Endbr64)?
            .ip_rel_memory_address(),
        None => address,
    };
    program.imports.get(&slot).copied()
}

/// The sites of a function, its entry first. A breakpoint inside an instruction, or in data among the code, would change what the
/// program does. So a function has none unless all of it decodes, and its jumps agree on where instructions begin.
fn in_function(code: &[u8], start: u64, mut is_sharing: impl FnMut(&Instruction) -> bool) -> Vec<u64> {
    let (mut sites, mut targets, mut begins) = (vec![start], Vec::new(), vec![false; code.len()]);
    let (mut decoder, mut it) = (
        Decoder::with_ip(64, code, start, DecoderOptions::NONE),
        Instruction::default(),
    );
    while decoder.can_decode() {
        begins[decoder.position()] = true;
        decoder.decode_out(&mut it);
        match it.mnemonic() {
            Mnemonic::INVALID => return Vec::new(),
            Mnemonic::Call if !is_sharing(&it) => {}
            Mnemonic::Call => sites.extend([it.ip(), it.next_ip()]),
            // An exchange with memory is atomic without a prefix.
            Mnemonic::Xchg if it.op0_kind() == OpKind::Memory => sites.extend([it.ip(), it.next_ip()]),
            _ if it.has_lock_prefix() => sites.extend([it.ip(), it.next_ip()]),
            _ if it.op0_kind() == OpKind::NearBranch64 => {
                targets.push(it.near_branch64().wrapping_sub(start))
            }
            _ => {}
        }
    }
    if targets.iter().any(|&it| begins.get(it as usize) == Some(&false)) {
        Vec::new()
    } else {
        sites
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn locks_have_sites_and_doubtful_code_has_none() {
        // je +4; lock xadd [rax], ecx; nop; call; ret
        let mut code = vec![0x74, 4, 0xf0, 0x0f, 0xc1, 0x08, 0x90, 0xe8, 0, 1, 0, 0, 0xc3];
        assert_eq!(in_function(&code, 100, |_| false), [100, 102, 106]);
        assert_eq!(in_function(&code, 100, |_| true), [100, 102, 106, 107, 112]);
        assert!(in_function(&code[..10], 100, |_| false).is_empty());
        code[1] = 1;
        assert!(in_function(&code, 100, |_| false).is_empty());
    }
}

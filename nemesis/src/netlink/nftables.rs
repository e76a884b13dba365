//! An nftables table that drops incoming IPv4 packets by address. It belongs to its netlink socket (`flags owner`, Linux 5.12), so
//! the kernel removes it when this process ends, in whatever way. The numbers are those of `linux/netfilter/nf_tables.h`.

use std::io;
use std::net::Ipv4Addr;
use std::sync::atomic::Ordering::Relaxed;

use nix::libc;
use nix::sys::socket::SockProtocol;

use super::{NEW, Netlink, attribute, message, text};

const TABLE: &str = "partita";
const CHAIN: &str = "input";
/// Before the filters of others.
const PRIORITY: i32 = -300;

const SUBSYSTEM: u16 = 10;
const BATCH_BEGIN: u16 = 0x10;
const BATCH_END: u16 = 0x11;
const NEW_TABLE: u16 = 0;
const NEW_CHAIN: u16 = 3;
const NEW_RULE: u16 = 6;
const DELETE_RULES: u16 = 8;
const OWNER: i32 = 2;
const REGISTER: i32 = 1;
const EQUAL: i32 = 0;
const NOT_EQUAL: i32 = 1;

/// Which packets a rule drops.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Rule {
    From(Ipv4Addr),
    To(Ipv4Addr),
}

#[derive(Debug)]
pub(crate) struct OwnedTable {
    netlink: Netlink,
    /// Packets with this mark are never dropped.
    exempt: u32,
}

/// An attribute's type and value.
type Field = (u16, Vec<u8>);

impl OwnedTable {
    /// Makes it, without rules, in the calling thread's network namespace.
    pub(crate) fn create(exempt: u32) -> io::Result<OwnedTable> {
        let netlink = Netlink::open_for(SockProtocol::NetlinkNetFilter)?;
        let table = OwnedTable { netlink, exempt };
        let hook = nested(4, [number(1, libc::NF_INET_LOCAL_IN), number(2, PRIORITY)]);
        table.commit(vec![
            (NEW_TABLE, NEW, fields([(1, text(TABLE)), number(2, OWNER)])),
            (
                NEW_CHAIN,
                NEW,
                fields([(1, text(TABLE)), (3, text(CHAIN)), hook, (7, text("filter"))]),
            ),
        ])?;
        Ok(table)
    }

    /// Replaces all rules at once.
    pub(crate) fn set(&self, rules: impl Iterator<Item = Rule>) -> io::Result<()> {
        let chain = || [(1, text(TABLE)), (2, text(CHAIN))];
        let add = |rule| {
            let body = fields(chain().into_iter().chain([self.expressions(rule)]));
            (NEW_RULE, libc::NLM_F_CREATE | libc::NLM_F_APPEND, body)
        };
        self.commit(
            [(DELETE_RULES, 0, fields(chain()))]
                .into_iter()
                .chain(rules.map(add))
                .collect(),
        )
    }

    /// `ip saddr ADDRESS meta mark != EXEMPT drop`, or `daddr`.
    fn expressions(&self, rule: Rule) -> Field {
        const NETWORK_HEADER: i32 = 1;
        const MARK: i32 = 3;
        let (offset, address) = match rule {
            Rule::From(address) => (12, address),
            Rule::To(address) => (16, address),
        };
        let expression = |name, data: Vec<Field>| nested(1, [(1, text(name)), nested(2, data)]);
        let compare = |how, value: [u8; 4]| {
            expression(
                "cmp",
                vec![
                    number(1, REGISTER),
                    number(2, how),
                    nested(3, [(1, value.into())]),
                ],
            )
        };
        let load = vec![
            number(1, REGISTER),
            number(2, NETWORK_HEADER),
            number(3, offset),
            number(4, 4),
        ];
        let verdict = nested(2, [nested(2, [number(1, libc::NF_DROP)])]);
        let all = [
            expression("payload", load),
            compare(EQUAL, address.octets()),
            expression("meta", vec![number(1, REGISTER), number(2, MARK)]),
            compare(NOT_EQUAL, self.exempt.to_ne_bytes()),
            expression("immediate", vec![number(1, 0), verdict]),
        ];
        nested(4, all)
    }

    /// Makes these changes as one transaction. Each has a type, flags and attributes.
    fn commit(&self, changes: Vec<(u16, libc::c_int, Vec<u8>)>) -> io::Result<()> {
        let (sequence, count) = (self.netlink.asked.fetch_add(1, Relaxed) + 1, changes.len());
        // struct nfgenmsg: family, version, subsystem
        let of_batch = [[0, 0], SUBSYSTEM.to_be_bytes()].concat();
        let of_change = [libc::NFPROTO_IPV4 as u8, 0, 0, 0];
        let mut batch = message(BATCH_BEGIN, 0, sequence, &of_batch)?;
        for (index, (kind, flags, body)) in changes.into_iter().enumerate() {
            // Errors are reported in any case, and come first.
            let flags = if index + 1 == count {
                flags | libc::NLM_F_ACK
            } else {
                flags
            };
            batch.extend(message(
                SUBSYSTEM << 8 | kind,
                flags,
                sequence,
                &[&of_change, &body[..]].concat(),
            )?);
        }
        batch.extend(message(BATCH_END, 0, sequence, &of_batch)?);
        self.netlink.exchange(&batch, sequence).map(drop)
    }
}

fn number(kind: u16, value: i32) -> Field {
    (kind, value.to_be_bytes().into())
}

fn nested(kind: u16, inner: impl IntoIterator<Item = Field>) -> Field {
    (kind | libc::NLA_F_NESTED as u16, fields(inner))
}

fn fields(all: impl IntoIterator<Item = Field>) -> Vec<u8> {
    let mut bytes = Vec::new();
    for (kind, value) in all {
        attribute(&mut bytes, kind, &value);
    }
    bytes
}

//! The PostgreSQL tables that store objects, and the statements that read and write them.

use partita_history::Value;

use crate::client_skeleton::to_json;

/// Objects of one kind are spread over this many tables, so that most transactions touch several.
const SPREAD: u64 = 3;

/// What a row holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RowKind {
    /// A value.
    Register,
    /// Items, separated by commas.
    List,
}

impl RowKind {
    const ALL: [RowKind; 2] = [RowKind::Register, RowKind::List];

    /// What the names of its tables begin with.
    fn prefix(self) -> &'static str {
        match self {
            RowKind::Register => "partita_registers_",
            RowKind::List => "partita_lists_",
        }
    }

    fn table(self, key: &str) -> String {
        // FNV-1a: the same in every run.
        let hash = key.bytes().fold(0xcbf2_9ce4_8422_2325_u64, |hash, byte| {
            (hash ^ u64::from(byte)).wrapping_mul(0x0100_0000_01b3)
        });
        format!("{}{}", self.prefix(), hash % SPREAD + 1)
    }

    /// Gives the object's row, if there is one.
    pub(super) fn read(self, key: &str) -> String {
        let table = self.table(key);
        format!("SELECT value FROM {table} WHERE key = {}", quoted(key))
    }

    /// The statement that reads the object's row, and lets nobody else change it before this transaction ends.
    pub(super) fn read_to_change(self, key: &str) -> String {
        format!("{} FOR UPDATE", self.read(key))
    }

    /// Creates the object; writes no row if it exists.
    pub(super) fn create(self, key: &str, value: &Value) -> String {
        format!("{} ON CONFLICT (key) DO NOTHING", self.insert(key, value))
    }

    /// Replaces the value of a register, or appends an item to a list.
    pub(super) fn write(self, key: &str, value: &Value) -> String {
        let insert = self.insert(key, value);
        let table = self.table(key);
        let new = match self {
            RowKind::Register => "excluded.value".to_owned(),
            RowKind::List => format!("{table}.value || ',' || excluded.value"),
        };
        format!("{insert} ON CONFLICT (key) DO UPDATE SET value = {new}")
    }

    fn insert(self, key: &str, value: &Value) -> String {
        let (table, key, value) = (self.table(key), quoted(key), quoted(&to_json(value)));
        format!("INSERT INTO {table} (key, value) VALUES ({key}, {value})")
    }

    /// What a row holds; nothing if Partita did not write it.
    pub(super) fn value(self, text: &str) -> Option<Value> {
        match self {
            RowKind::Register => Value::from_json(text).ok(),
            RowKind::List => Value::from_json(&format!("[{text}]")).ok(),
        }
    }
}

/// Accounts of one bank, each a row with its balance.
const ACCOUNTS: &str = "partita_accounts";

/// Gives the name and balance of each account of a bank.
pub(super) fn balances(bank: &str) -> String {
    format!(
        "SELECT account, balance FROM {ACCOUNTS} WHERE bank = {}",
        quoted(bank)
    )
}

/// Gives the balance of one account.
pub(super) fn balance(bank: &str, account: &str) -> String {
    format!("{} AND account = {}", balances(bank), quoted(account))
}

pub(super) fn set_balance(bank: &str, account: &str, balance: i64) -> String {
    format!(
        "INSERT INTO {ACCOUNTS} (bank, account, balance) VALUES ({}, {}, {balance}) \
         ON CONFLICT (bank, account) DO UPDATE SET balance = excluded.balance",
        quoted(bank),
        quoted(account)
    )
}

const IDS: &str = "CREATE SEQUENCE IF NOT EXISTS partita_ids";
/// Gives a number that nobody else is given.
pub(super) const NEXT_ID: &str = "SELECT nextval('partita_ids')";

fn tables_of_objects() -> impl Iterator<Item = String> {
    (1..=SPREAD).flat_map(|number| RowKind::ALL.map(|kind| format!("{}{number}", kind.prefix())))
}

/// Gives the name of each table, and a text with the count and a hash of its rows, whatever their order. The sequence is left
/// out: the log has its values ahead of time, so a replica's is further than the primary's.
pub(super) fn table_hashes() -> String {
    let hash = |table: String| {
        format!(
            "SELECT '{table}', count(*) || ' rows, hash ' || \
             coalesce(sum(('x' || substr(md5(t::text), 1, 12))::bit(48)::bigint), 0) FROM {table} t"
        )
    };
    Vec::from_iter(tables_of_objects().chain([ACCOUNTS.into()]).map(hash)).join(" UNION ALL ")
}

/// Creates everything that there is not yet.
pub(super) fn creation() -> Vec<String> {
    let of_objects = tables_of_objects().map(|table| {
        format!("CREATE TABLE IF NOT EXISTS {table} (key text PRIMARY KEY, value text NOT NULL)")
    });
    let of_accounts = format!(
        "CREATE TABLE IF NOT EXISTS {ACCOUNTS} \
         (bank text, account text, balance bigint NOT NULL, PRIMARY KEY (bank, account))"
    );
    of_objects.chain([of_accounts, IDS.to_owned()]).collect()
}

/// A string in a statement. Backslashes have no meaning in it.
fn quoted(text: &str) -> String {
    format!("'{}'", text.replace('\'', "''"))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn strings_stay_strings() {
        assert_eq!(quoted("it's \\'"), "'it''s \\'''");
        let statement = RowKind::Register.write("a'b", &"';".into());
        assert!(statement.contains("VALUES ('a''b', '\"'';\"')"), "{statement}");
    }

    #[test]
    fn values_come_back_as_they_were_written() {
        for value in [Value::Int(7), "it's".into(), Value::Null] {
            assert_eq!(RowKind::Register.value(&to_json(&value)), Some(value));
        }
        let items = RowKind::List.value("1,2,\"a\"");
        assert_eq!(items, Some(Value::List(vec![1.into(), 2.into(), "a".into()])));
        assert_eq!(RowKind::List.value("1,"), None);
    }

    #[test]
    fn objects_are_in_several_tables_that_are_created() {
        let created = creation().join("\n");
        let tables: BTreeSet<_> = (0..50).map(|key| RowKind::List.table(&key.to_string())).collect();
        assert_eq!(tables.len() as u64, SPREAD);
        assert!(tables.iter().all(|table| created.contains(&format!("{table} "))));
        assert!(created.contains(ACCOUNTS));
    }
}

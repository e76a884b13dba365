//! Parses grudges: links named by hand. `n1>n2+n3` is what n1 sends to n2 and n3, `n1<>n2` is both ways, `clients` is a valid
//! end, and `;` separates several.

use std::collections::BTreeSet;

use super::Victims;
use crate::network::{Endpoint, Link};

/// The name of the clients in a grudge.
pub const CLIENTS: &str = "clients";

/// Whether this is a list of links, and not the name of a shape.
pub(crate) fn is_grudge(shape: &str) -> bool {
    shape.contains('>')
}

/// The links, and the nodes that the fault is about. `Err` says what is wrong.
pub(crate) fn parse(text: &str, names: &[String]) -> Result<Victims, String> {
    let mut links = BTreeSet::new();
    let mut nodes = BTreeSet::new();
    for part in text.split(';') {
        let Some((from, to)) = part.split_once('>') else {
            return Err(format!("`{part}` names no links: write n1>n2+n3, or n1<>n2"));
        };
        let (from, both) = from
            .trim_end()
            .strip_suffix('<')
            .map_or((from, false), |from| (from, true));
        let (from, to) = (ends(from, part, names)?, ends(to, part, names)?);
        for (&a, &b) in from.iter().flat_map(|a| to.iter().map(move |b| (a, b))) {
            if a == b {
                return Err(format!("`{part}`: there is no link from a node to itself"));
            }
            links.insert(Link::new(a, b));
            links.extend(both.then(|| Link::new(b, a)));
        }
        let of_nodes = |ends: &[Endpoint]| Vec::from_iter(ends.iter().filter_map(|end| end.node()));
        let about = of_nodes(&from);
        nodes.extend(if about.is_empty() { of_nodes(&to) } else { about });
    }
    Ok(Victims {
        nodes: nodes.into_iter().collect(),
        links,
    })
}

fn ends(text: &str, part: &str, names: &[String]) -> Result<Vec<Endpoint>, String> {
    let end = |name: &str| {
        let name = name.trim();
        if name == CLIENTS {
            return Ok(Endpoint::Clients);
        }
        let node = names.iter().position(|known| known == name);
        node.map(Endpoint::Node).ok_or_else(|| {
            format!(
                "`{part}`: there is no node `{name}`; there are: {}, {CLIENTS}; links are written as in n1>n2+n3",
                names.join(", ")
            )
        })
    };
    text.split('+').map(end).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn names() -> Vec<String> {
        ["n1", "n2", "n3"].map(str::to_owned).to_vec()
    }

    #[test]
    fn grudges_are_parsed_into_links() {
        let cut = parse("n1>n2+n3", &names()).unwrap();
        assert_eq!(
            cut.links,
            BTreeSet::from([Link::between(0, 1), Link::between(0, 2)])
        );
        assert_eq!(cut.nodes, [0]);
        assert_eq!(parse(" n1 > n2 + n3 ", &names()).unwrap().links, cut.links);
        let cut = parse("n1+n2<>n3;clients>n2", &names()).unwrap();
        let mut expected: BTreeSet<Link> = [(0, 2), (2, 0), (1, 2), (2, 1)]
            .map(|(from, to)| Link::between(from, to))
            .into();
        expected.insert(Link::new(Endpoint::Clients, Endpoint::Node(1)));
        assert_eq!(cut.links, expected);
        assert_eq!(cut.nodes, [0, 1]);
    }

    #[test]
    fn an_invalid_grudge_is_named_in_the_error() {
        let refused = |text: &str| parse(text, &names()).unwrap_err();
        assert_eq!(
            refused("n1>n9"),
            "`n1>n9`: there is no node `n9`; there are: n1, n2, n3, clients; links are written as in n1>n2+n3"
        );
        assert!(refused("n1>n1").contains("to itself"));
        assert!(refused("n1>n2;n3").contains("`n3` names no links"));
        assert!(refused(">").contains("there is no node ``"));
        assert!(refused("n1>n2>n3").contains("there is no node `n2>n3`"));
    }
}

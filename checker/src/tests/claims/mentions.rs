//! Reads a story as a person would, and looks up in the history whom and which moments it names. It knows no model.

use partita_history::{History, Operation, clock};

/// Each client must have spoken to the node that stands beside it, and each moment must be the beginning or the end
/// of an operation of somebody whom the same sentence names.
pub(crate) fn verify(history: &History, story: &str) -> Result<(), String> {
    for sentence in story.split(". ") {
        let sentence = sentence.to_lowercase().replace("'s", "");
        let words: Vec<&str> = sentence
            .split(|c: char| " ,;:()".contains(c))
            .map(|word| word.trim_end_matches('.'))
            .collect();
        let words: Vec<&str> = words.into_iter().filter(|word| !word.is_empty()).collect();
        let is_client = |it: &Operation<'_>, word: &str| word.parse() == Ok(it.process);
        let is_named = |it: &Operation<'_>| {
            words
                .windows(2)
                .any(|pair| pair[0] == "client" && is_client(it, pair[1]))
                || it.node.is_some_and(|node| words.contains(&node))
        };
        let exists = |wanted: &dyn Fn(&Operation<'_>) -> bool| history.operations().any(|it| wanted(&it));
        for at in 0..words.len() {
            let is_true = match words[at..] {
                ["client", client, "via", node, ..] | [node, "answered", "client", client, ..] => {
                    exists(&|it| is_client(it, client) && it.node == Some(node))
                }
                ["at" | "from", seconds, "s", ..] => exists(&|it| {
                    let mut moments = [it.invoked].into_iter().chain(it.completed);
                    (is_named(it) || !exists(&is_named))
                        && moments.any(|it| clock(it.time, 3) == format!("{seconds} s"))
                }),
                _ => true,
            };
            if !is_true {
                return Err(format!("nothing in the history fits `{}`", words[at..].join(" ")));
            }
        }
    }
    Ok(())
}

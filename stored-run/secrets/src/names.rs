//! The names and the shapes that tell of a secret, and where its value stands beside them.

/// These count anywhere in a name, whatever separates its parts.
pub(crate) const STEMS: &str = "password passwd passphrase passcode secret token cookie credential authorization apikey \
    accesskey privatekey signingkey encryptionkey masterkey accountkey subscriptionkey authkey sessionkey \
    sessionid sessid requirepass masterauth signature authenticationstring csrf xsrf";
/// These count only as a whole part, so that `author` and `passed` don't.
pub(crate) const PARTS: &str = "pass pwd pw auth auth2 oauth jwt sig otp session sess identified";
/// The tokens of well-known issuers begin with these.
pub(crate) const PREFIXES: &str = "eyJ ghp_ github_pat_ glpat- sk_live_ sk_test_ sk- xoxb- AKIA";

pub(crate) fn in_name(byte: u8) -> bool {
    byte.is_ascii_alphanumeric() || byte == b'_' || byte == b'-'
}

/// Whether the word is one of these, in whatever case.
pub fn among(words: &str, word: &[u8]) -> bool {
    words
        .split(' ')
        .any(|known| known.as_bytes().eq_ignore_ascii_case(word))
}

/// The words of a name such as `api_key` or `apiKey`.
pub(crate) fn parts(name: &[u8]) -> impl Iterator<Item = &[u8]> {
    name.split(|byte| !byte.is_ascii_alphanumeric())
        .flat_map(|part| part.chunk_by(|a, b| !(a.is_ascii_lowercase() && b.is_ascii_uppercase())))
}

pub(crate) fn is_secret(name: &[u8]) -> bool {
    let letters = name.iter().filter(|byte| byte.is_ascii_alphanumeric());
    let letters: String = letters
        .map(|byte| char::from(byte.to_ascii_lowercase()))
        .collect();
    letters.len() > 1
        && !letters.ends_with("idempotencytoken")
        && !letters.contains("fenc")
        && (STEMS.split(' ').any(|stem| letters.contains(stem)) || parts(name).any(|part| among(PARTS, part)))
}

pub(crate) fn span(bytes: &[u8], test: impl Fn(u8) -> bool) -> usize {
    bytes.iter().take_while(|&&byte| test(byte)).count()
}

/// The length of the token at the beginning of `rest`, if its first word has the prefix of an issuer.
pub(crate) fn prefixed(word: &[u8], rest: &[u8]) -> Option<usize> {
    let is_token = word.len() > 15 && PREFIXES.split(' ').any(|it| word.starts_with(it.as_bytes()));
    is_token.then(|| span(rest, |byte| in_name(byte) || b".+/=".contains(&byte)))
}

/// The length of a terminal's colour code, which loggers put between names and values.
pub(crate) fn colour(bytes: &[u8]) -> usize {
    let Some(code) = bytes.strip_prefix(b"\x1b[") else {
        return 0;
    };
    let digits = span(code, |byte| byte.is_ascii_digit() || byte == b';');
    if code.get(digits) == Some(&b'm') {
        digits + 3
    } else {
        0
    }
}

fn line(bytes: &[u8]) -> usize {
    span(bytes, |byte| byte != b'\n')
}

/// How many of the bytes after a word to keep, and how many to hide then.
pub(crate) fn shaped(word: &[u8], after: &[u8]) -> Option<(usize, usize)> {
    match (word, after) {
        (b":", [b'/', b'/', url @ ..] | [b'\\', b'/', b'\\', b'/', url @ ..]) => {
            let slashes = after.len() - url.len();
            let host = &url[..span(url, |byte| byte > b' ' && !b"/\"".contains(&byte))];
            let from = host
                .iter()
                .position(|&byte| byte == b':')
                .map_or(0, |colon| colon + 1);
            match host.iter().rposition(|&byte| byte == b'@') {
                Some(at) if from <= at => Some((slashes + from, at - from)),
                Some(at) => Some((slashes, at)),
                // What is no port is a password that was cut or has a slash in it.
                None if from > 0 && host[0] != b'[' && host.get(from)?.is_ascii_alphabetic() => Some((
                    slashes + from,
                    span(&url[from..], |byte| byte > b' ' && byte != b'@'),
                )),
                None => None,
            }
        }
        // The address of a database, as Go's driver for MySQL writes it.
        (b":", _) => {
            let length = span(after, |byte| byte > b' ' && !b"@:\"".contains(&byte));
            [&b"@tcp("[..], b"@unix("]
                .iter()
                .any(|it| after[length..].starts_with(it))
                .then_some((0, length))
        }
        // As curl and etcdctl take a login, and Consul its key.
        (b"--user", [b' ' | b'=', rest @ ..]) => {
            let name = rest[..bare(rest)].iter().position(|&byte| byte == b':')? + 1;
            Some((1 + name, bare(rest) - name))
        }
        (b"-encrypt" | b"--encrypt", [b'=', rest @ ..]) => Some((1, bare(rest))),
        (b"PRIVATE", _) if after.starts_with(b" KEY-----") => Some((9, after.len() - 9)),
        (b"PLAIN" | b"AMQPLAIN", [b'\\' | 0, ..]) => Some((0, line(after))),
        (b"AUTH" | b"PASS" | b"SETUSER" | b"setuser", [b' ', rest @ ..]) => Some((1, line(rest))),
        (b"IDENTIFIED" | b"identified", [b' ', b'B' | b'b', _, b' ', rest @ ..]) => quoted(rest, 4),
        (_, [b' ', rest @ ..]) if among("bearer", word) || word == b"Basic" => Some((1, bare(rest))),
        _ => None,
    }
}

fn bare(bytes: &[u8]) -> usize {
    span(bytes, |byte| byte > b' ' && !b"&\"".contains(&byte))
}

/// The inside of a string, whose quotes have backslashes if it stands in another string.
fn quoted(bytes: &[u8], offset: usize) -> Option<(usize, usize)> {
    let depth = span(bytes, |byte| byte == b'\\');
    let quote = bytes.get(depth).filter(|byte| b"'\"`".contains(byte))?;
    let inside = &bytes[depth + 1..];
    let (mut at, mut slashes) = (0, 0);
    while let Some(byte) = inside.get(at) {
        if byte == quote && slashes % (2 * depth + 2) == depth {
            if inside.get(at + 1) != Some(quote) {
                return Some((offset + depth + 1, at - depth));
            }
            at += 1;
        }
        slashes = if *byte == b'\\' { slashes + 1 } else { 0 };
        at += 1;
    }
    Some((offset + depth + 1, inside.len()))
}

/// As [`shaped`], for the value of a secret name.
pub(crate) fn assigned(name: &[u8], after: &[u8]) -> Option<(usize, usize)> {
    let slashes = span(after, |byte| byte == b'\\');
    let closed = matches!(after.get(slashes), Some(b'"' | b'\'' | b']'));
    if !closed
        && matches!(
            after,
            [b'\\' | b'%' | 0..=8, ..] | [b'\r', b'\n', b'$', ..] | [0xef, 0xbf, 0xbd, ..]
        )
    {
        // In an encoding that we don't know, the value may end anywhere.
        return Some((0, after.len()));
    }
    let (mut at, mut sign) = (if closed { slashes + 1 } else { 0 }, None);
    loop {
        match after.get(at)? {
            byte @ (b':' | b'=' | b'>') => sign = Some(*byte),
            b' ' | b'\t' | b']' => {}
            b',' if closed => {}
            b'\r' | b'\n' if closed || sign.is_some() => {}
            0x1b => at += colour(&after[at..]).max(1) - 1,
            _ => break,
        }
        at += 1;
    }
    let rest = &after[at..];
    if closed && sign.is_none() && among("auth", name) {
        return Some((at, line(rest)));
    }
    if let Some(found) = quoted(rest, at) {
        // A sentence may tell its reader to "pass `--option`".
        let is_advice = sign.is_none() && name[0] != b'-' && rest.starts_with(b"`--");
        return (!is_advice).then_some(found);
    }
    if sign.is_none() && (at == 0 || closed) || after.starts_with(b"::") {
        return None;
    }
    if closed && sign == Some(b':') && !b"[{\\b".contains(&rest[0]) {
        return Some((at, span(rest, |byte| !b",}\n".contains(&byte))));
    }
    let word = &rest[..bare(rest)];
    let length = match (sign, rest[0]) {
        (None, _) if name[0] == b'-' || among("requirepass masterauth", name) => word.len(),
        (None, _) if word.len() > 5 && word.iter().any(u8::is_ascii_digit) => word.len(),
        // Prose, such as "password authentication failed", stays.
        (None, _) => return None,
        (_, b'[' | b'{' | b'\\' | b'|') => rest.len(),
        _ if rest.get(word.len()) == Some(&b'"') && word.ends_with(b"(") || word == b"b" => line(rest),
        (Some(b':'), _) if at > 1 => line(rest),
        _ if among("cookie set-cookie authorization", name) || among("bearer basic", word) => line(rest),
        _ => word.len(),
    };
    Some((at, length))
}

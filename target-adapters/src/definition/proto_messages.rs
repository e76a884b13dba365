//! Turns JSON into the messages of gRPC and back, and checks a definition's names against them.

use std::fmt::Display;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use prost::bytes::Buf;
use prost_reflect::{
    DescriptorPool, DynamicMessage, FieldDescriptor, Kind, MessageDescriptor, MethodDescriptor,
    SerializeOptions,
};
use serde_json::Value as Json;

use super::extract_from_response::{Pointer, text};

/// Less alike than this, a name was not meant.
const SIMILARITY_MIN: f64 = 0.7;
const LISTED_MAX: usize = 12;

/// The end of a message about an unknown name.
pub(super) fn nearest(name: &str, known: impl Iterator<Item = impl Display>) -> String {
    let known = Vec::from_iter(known.map(|it| it.to_string()));
    let plain = |it: &str| {
        it.rsplit('/')
            .next()
            .unwrap_or(it)
            .replace('_', "")
            .to_lowercase()
    };
    let similarity = |it: &&String| strsim::jaro(&plain(name), &plain(it));
    let best = known
        .iter()
        .rev()
        .max_by(|a, b| similarity(a).total_cmp(&similarity(b)));
    match best.filter(|it| similarity(it) > SIMILARITY_MIN || known.len() > LISTED_MAX) {
        Some(best) => format!("; did you mean `{best}`?"),
        None if known.is_empty() => String::new(),
        None => format!("; there are: {}", known.join(", ")),
    }
}

/// The name of a method as in a request's path: `store.Store/Get`.
pub(super) fn full_name(method: &MethodDescriptor) -> String {
    format!("{}/{}", method.parent_service().full_name(), method.name())
}

/// The method whose full name is this one, or ends with it.
pub(super) fn method(pool: &DescriptorPool, name: &str) -> Result<MethodDescriptor, String> {
    let all = Vec::from_iter(pool.services().flat_map(|it| Vec::from_iter(it.methods())));
    let wanted = format!(".{}", name.trim_start_matches('/').replace('/', "."));
    let exact = all.iter().find(|it| it.full_name() == &wanted[1..]);
    let ending = Vec::from_iter(all.iter().filter(|it| it.full_name().ends_with(&wanted)));
    let found = match (exact, &ending[..]) {
        (Some(one), _) | (None, &[one]) => one,
        (None, []) if all.is_empty() => return Err("the files of [client] proto have no `service`".into()),
        (None, []) => {
            return Err(format!(
                "there is no method `{name}`{}",
                nearest(name, all.iter().map(full_name))
            ));
        }
        (None, several) => {
            let names = Vec::from_iter(several.iter().map(|it| full_name(it)));
            return Err(format!(
                "`{name}` may be {}: write one of these",
                names.join(" or ")
            ));
        }
    };
    match found.is_client_streaming() || found.is_server_streaming() {
        true => Err(format!(
            "`{name}` is a stream, and a definition makes calls with one request and one reply: use a client program"
        )),
        false => Ok(found.clone()),
    }
}

/// The types of `google.protobuf` have forms of their own in JSON.
fn is_well_known(message: &MessageDescriptor) -> bool {
    message.package_name() == "google.protobuf"
}

fn no_field(message: &MessageDescriptor, name: &str) -> String {
    let advice = nearest(name, message.fields().map(|it| it.name().to_owned()));
    format!(
        "the message `{}` has no field `{name}`{advice}",
        message.full_name()
    )
}

/// The type of a field's values.
fn kind_of(field: &FieldDescriptor) -> Kind {
    match field.kind() {
        Kind::Message(entry) if field.is_map() => entry.map_entry_value_field().kind(),
        kind => kind,
    }
}

/// The request with this body.
pub(super) fn request(method: &MethodDescriptor, body: Option<&str>) -> Result<DynamicMessage, String> {
    let Some(body) = body else {
        return Ok(DynamicMessage::new(method.input()));
    };
    let mut json =
        serde_json::from_str(body).map_err(|error| format!("the body `{body:.200}` is not JSON: {error}"))?;
    fit(&mut json, &method.input())?;
    DynamicMessage::deserialize(method.input(), json)
        .map_err(|error| format!("the body is no `{}`: {error}", method.input().full_name()))
}

/// Checks the names, and turns what is given for a field of type `string` into one. Most of Partita's values are numbers.
fn fit(json: &mut Json, message: &MessageDescriptor) -> Result<(), String> {
    for (name, given) in json
        .as_object_mut()
        .into_iter()
        .flatten()
        .filter(|_| !is_well_known(message))
    {
        let field = message
            .get_field_by_name(name)
            .or_else(|| message.get_field_by_json_name(name));
        let field = field.ok_or_else(|| no_field(message, name))?;
        let values = match given {
            Json::Array(items) if field.is_list() => Vec::from_iter(items),
            Json::Object(members) if field.is_map() => Vec::from_iter(members.values_mut()),
            one => vec![one],
        };
        for value in values.into_iter().filter(|it| !it.is_null()) {
            match kind_of(&field) {
                Kind::String => *value = text(value).into(),
                Kind::Bytes if value.as_str().is_none_or(|it| BASE64.decode(it).is_err()) => {
                    return Err(format!(
                        "`{name}` has the type bytes, which JSON writes in base64, as in \"{{key:base64}}\" or \"{{value:base64}}\""
                    ));
                }
                Kind::Message(inner) if inner.full_name() == "google.protobuf.StringValue" => {
                    *value = text(value).into()
                }
                Kind::Message(inner) => fit(value, &inner)?,
                Kind::Bytes | Kind::Enum(_) | Kind::Bool => {}
                _ if value.as_str().is_some_and(|it| it.parse::<f64>().is_err()) => {
                    return Err(format!(
                        "`{name}` is a number, and can't take the text {value:.40}; for a key, write {{key_number}}"
                    ));
                }
                _ => {}
            }
        }
    }
    Ok(())
}

/// A reply as JSON, with the names of the `.proto` file, and with the fields that protobuf leaves out for being empty.
pub(super) fn reply(method: &MethodDescriptor, bytes: impl Buf) -> Result<Vec<u8>, String> {
    let wrong =
        |error: &dyn Display| format!("a reply that is no `{}`: {error}", method.output().full_name());
    let message = DynamicMessage::decode(method.output(), bytes).map_err(|it| wrong(&it))?;
    let options = SerializeOptions::new()
        .use_proto_field_name(true)
        .skip_default_fields(false)
        .stringify_64_bit_integers(false);
    let mut json = serde_json::Serializer::new(Vec::new());
    message
        .serialize_with_options(&mut json, &options)
        .map_err(|it| wrong(&it))?;
    Ok(json.into_inner())
}

/// Checks that a pointer can find something in a reply. One that `is_for_a_value` must decode bytes.
pub(super) fn check_pointer(
    method: &MethodDescriptor,
    pointer: &Pointer,
    is_for_a_value: bool,
) -> Result<(), String> {
    let (names, is_decoded) = pointer.steps();
    let (mut names, mut kind) = (names.into_iter(), Kind::Message(method.output()));
    while let Some(name) = names.next() {
        let Kind::Message(message) = kind else {
            return Err(format!(
                "`{pointer}` goes on with `{name}` below a field that has no parts"
            ));
        };
        if is_well_known(&message) || name == "*" || name.contains('{') {
            return Ok(());
        }
        let field = message
            .get_field_by_name(name)
            .ok_or_else(|| no_field(&message, name))?;
        let item = (field.is_list() || field.is_map())
            .then(|| names.next())
            .flatten();
        if field.is_list()
            && item.is_some_and(|it| it != "*" && !it.contains('{') && it.parse::<usize>().is_err())
        {
            return Err(format!(
                "`{name}` is a list: say which item, as in `/{name}/0` or `/{name}/*`"
            ));
        }
        kind = kind_of(&field);
    }
    match kind == Kind::Bytes && is_for_a_value && !is_decoded {
        true => Err(format!(
            "`{pointer}` has the type bytes, which JSON writes in base64: write \"{pointer}:base64\""
        )),
        false => Ok(()),
    }
}

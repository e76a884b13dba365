//! Tells a user's script from a built-in model or workload. The judge starts none: it gets a script as a model.

/// Whether this value of `--model` or `--workload` is a path. No built-in name has a dot or a slash.
pub fn is_path(name: &str) -> bool {
    name.contains(['.', '/'])
}

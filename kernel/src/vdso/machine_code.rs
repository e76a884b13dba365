//! Assembles functions that are copied into another process. In this one they are only data.

/// Functions that may be copied to any address.
#[repr(C)]
pub(super) struct MachineCode<const FUNCTIONS: usize, const LENGTH: usize> {
    /// Where in the text each function begins.
    pub(super) entries: [usize; FUNCTIONS],
    pub(super) text: [u8; LENGTH],
}

/// Defines the static `CODE`, a [`MachineCode`], from Intel syntax, with a label for each function, and constants for the source.
///
/// The text is padded to `length`, and the assembler refuses a longer one. The source finds what is copied behind it at the label
/// `.L<name>_end`. All labels share one namespace, so each source gives its own a prefix.
macro_rules! machine_code {
    ($name:ident, length: $length:expr, functions: [$($label:literal),+], $source:literal, $($constant:ident = $value:expr,)*) => {
        std::arch::global_asm!(
            ".pushsection .rodata",
            ".balign 8",
            concat!(".globl ", stringify!($name)),
            concat!(stringify!($name), ":"),
            $(concat!(".quad ", $label, " - .L", stringify!($name), "_text"),)+
            concat!(".L", stringify!($name), "_text:"),
            $source,
            concat!(".org .L", stringify!($name), "_text + {length}"),
            concat!(".L", stringify!($name), "_end:"),
            ".balign 8",
            ".popsection",
            length = const $length,
            $($constant = const $value,)*
        );

        unsafe extern "C" {
            #[link_name = stringify!($name)]
            safe static CODE: $crate::vdso::machine_code::MachineCode<{ [$($label),+].len() }, { $length }>;
        }
    };
}

pub(super) use machine_code;

//! Clock functions that make the real system call, and then apply a [`Distortion`].
//!
//! They follow the System V ABI, and change only caller-saved registers, and no vector registers. Their parameters follow the code:
//!
//! 1. what each clock showed at the epoch;
//! 2. the distortion of the wall clock, and that of the monotonic clock;
//! 3. a table with a byte for each clock: the offset of its distortion among these parameters, or 0 if it has none.

#![expect(
    unsafe_code,
    reason = "the assembly only defines read-only data, which has the size and alignment of its static"
)]

use nix::libc;

use super::machine_code::machine_code;
use crate::clock::{CLOCKS, ClockKind, Distortion};

const TEXT_LENGTH: usize = 288;
/// The offsets of the two distortions, and of the table, among the parameters.
const DISTORTIONS: [usize; 2] = [8 * CLOCKS, 8 * CLOCKS + size_of::<Distortion>()];
const TABLE: usize = DISTORTIONS[1] + size_of::<Distortion>();
/// The length of the code and its parameters.
pub(super) const LENGTH: usize = TEXT_LENGTH + TABLE + CLOCKS.next_multiple_of(8);

machine_code!(
    partita_distorted_clocks,
    length: TEXT_LENGTH,
    functions: [".Ldistorted_clock_gettime", ".Ldistorted_gettimeofday", ".Ldistorted_time"],
    r"
    .Ldistorted_clock_gettime:                  # edi: which clock, rsi: where to put the time
        mov   eax, {clock_gettime}              # the real time first
        syscall
        test  eax, eax
        jnz   .Ldistorted_done
        cmp   edi, {last_clock}                 # clocks of single processes and devices are left alone,
        ja    .Ldistorted_done
        mov   edx, edi
        lea   r8, [rip + .Lpartita_distorted_clocks_end]
        movzx eax, byte ptr [r8 + rdx + {table}] # and so are those of processor time
        test  eax, eax
        jz    .Ldistorted_done
        lea   r9, [r8 + rax]                    # r9: the distortion of this clock
        imul  r10, qword ptr [rsi], 1000000000
        add   r10, [rsi + 8]                    # r10: the time, in ns
        mov   rcx, r10
        sub   rcx, [r8 + rdx*8]                 # rcx: the same, since the epoch
        mov   r8, rcx
        sar   r8, 3
        sub   r8, rcx
        add   r8, r10
        add   r8, [r9 + 40]                     # r8: the earliest time that it may show (floor)
        mov   r11, [r9 + 32]                    # half a period
        test  r11, r11
        jz    .Ldistorted_distort
        lea   rax, [r11 + r11 - 1]
        and   rax, rcx                          # rax: the time within the period
        cmp   rax, r11
        jb    .Ldistorted_first_half
        add   r11, r11                          # second half: what is left of it
        sub   r11, rax
        jmp   .Ldistorted_slope
    .Ldistorted_first_half:
        add   r10, [r9 + 16]                    # amplitude
        mov   r11, rax
    .Ldistorted_slope:
        imul  r11, [r9 + 24]                    # slope
    .Ldistorted_distort:
        mov   rax, [r9 + 8]                     # rate
        imul  rcx
        mov   rcx, r11
        sar   rcx, 63
        add   rax, r11
        adc   rdx, rcx
        shrd  rax, rdx, 20                      # both were in parts of 2^20
        add   r10, rax
        add   r10, [r9]                         # step
        cmp   r10, r8
        cmovl r10, r8
        mov   rax, r10                          # back to seconds and nanoseconds
        cqo
        mov   ecx, 1000000000
        idiv  rcx
        test  rdx, rdx
        jns   .Ldistorted_whole
        add   rdx, rcx
        dec   rax
    .Ldistorted_whole:
        mov   [rsi], rax
        mov   [rsi + 8], rdx
        xor   eax, eax
    .Ldistorted_done:
        ret
    .Ldistorted_gettimeofday:                   # rdi: where to put the time, rsi: the time zone; both may be null
        test  rsi, rsi
        jz    .Ldistorted_value
        mov   eax, {gettimeofday}               # the kernel knows the time zone
        syscall
        test  eax, eax
        jnz   .Ldistorted_finish
    .Ldistorted_value:
        test  rdi, rdi
        jz    .Ldistorted_none
        push  rdi
        mov   rsi, rdi
        xor   edi, edi
        call  .Ldistorted_clock_gettime
        pop   rdi
        mov   eax, [rdi + 8]                    # nanoseconds to microseconds
        xor   edx, edx
        mov   ecx, 1000
        div   ecx
        mov   [rdi + 8], rax
    .Ldistorted_none:
        xor   eax, eax
    .Ldistorted_finish:
        ret
    .Ldistorted_time:                           # rdi: where else to put the seconds, or null
        push  rdi
        sub   rsp, 16
        mov   rsi, rsp
        xor   edi, edi
        call  .Ldistorted_clock_gettime
        pop   rax
        pop   rcx
        pop   rdi
        test  rdi, rdi
        jz    .Ldistorted_stored
        mov   [rdi], rax
    .Ldistorted_stored:
        ret
    ",
    clock_gettime = libc::SYS_clock_gettime,
    gettimeofday = libc::SYS_gettimeofday,
    last_clock = CLOCKS - 1,
    table = TABLE,
);

/// Where the three functions begin: `clock_gettime`, `gettimeofday`, `time`.
pub(super) fn entries() -> [usize; 3] {
    CODE.entries
}

/// How this code distorts the monotonic clock.
pub(super) fn monotonic(code: &[u8]) -> Option<Distortion> {
    let numbers = code.get(TEXT_LENGTH + DISTORTIONS[1]..)?;
    let mut numbers = numbers.as_chunks().0.iter().copied().map(i64::from_le_bytes);
    Some(Distortion {
        step: numbers.next()?,
        rate: numbers.next()?,
        amplitude: numbers.next()?,
        slope: numbers.next()?,
        half: numbers.next()?,
        floor: numbers.next()?,
    })
}

/// The code for a process with this distortion of its clocks. `epoch` is what each clock showed at the epoch.
pub(super) fn code(epoch: &[i64; CLOCKS], wall: Distortion, monotonic: Distortion) -> Vec<u8> {
    let mut code = CODE.text.to_vec();
    let numbers = |distortion: Distortion| {
        [
            distortion.step,
            distortion.rate,
            distortion.amplitude,
            distortion.slope,
            distortion.half,
            distortion.floor,
        ]
    };
    for number in epoch
        .iter()
        .copied()
        .chain(numbers(wall))
        .chain(numbers(monotonic))
    {
        code.extend(number.to_le_bytes());
    }
    for clock in 0..CLOCKS {
        let block = ClockKind::of(clock).map_or(0, |kind| match kind {
            ClockKind::Wall => DISTORTIONS[0],
            ClockKind::Monotonic => DISTORTIONS[1],
        });
        code.push(u8::try_from(block).unwrap_or(0));
    }
    code.resize(LENGTH, 0);
    code
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_distortion_is_read_back() {
        let distortion = Distortion {
            step: -1,
            rate: 2,
            amplitude: 3,
            slope: 4,
            half: 5,
            floor: i64::MIN / 2,
        };
        assert_eq!(
            monotonic(&code(&[9; CLOCKS], Distortion::NONE, distortion)),
            Some(distortion)
        );
    }
}

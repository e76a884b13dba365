# What `.ci/run` and the scripts here share: steps that are timed, and that may run beside each other.

logs=$(mktemp -d)
background=()
# Whether to go on after a step has failed. The script fails at its end all the same.
goes_on=false

# Runs a command, and notes its result and its times for the summary.
step() {
    printf '\n== %s\n' "$*"
    local TIMEFORMAT="%0R %0U %0S" status real user system
    # Within `if` or `||`, a function would go on after an error.
    set +e
    { time (set -e; "$@" 2>&1 | tee -a "$logs/$BASHPID.log"); } 2>"$logs/$BASHPID.time"
    status=$?
    set -e
    read -r real user system <"$logs/$BASHPID.time"
    printf '%-6s %5d %5d  %s\n' "$([ $status = 0 ] && echo ok || echo FAILED)" "$real" $((user + system)) "$*" >>"$logs/summary"
    $goes_on || return $status
}

# Runs a command in the background, in a process group of its own. What it prints is shown by `wait_for_steps`.
beside() {
    set -m
    "$@" </dev/null >"$logs/beside-${#background[@]}" 2>&1 &
    background+=($!)
    set +m
}

# Runs a command with only the processor time that nothing else wants.
when_idle() {
    # A download may then get no processor for a while.
    export CARGO_HTTP_TIMEOUT=300 PIP_TIMEOUT=300
    # The tests take the time of nice processes for spare time.
    renice -n 19 -p $BASHPID
    chrt --idle --pid 0 $BASHPID || true
    "$@"
}

wait_for_steps() {
    local at status=0
    for at in "${!background[@]}"; do
        wait "${background[at]}" || status=1
        cat "$logs/beside-$at"
    done
    background=()
    return $status
}

# The lines of all steps so far that begin with this word: SKIPPED or REPEATED.
listed() { cat "$logs"/*.log | grep --text "^$1 " | sort || true; }

repeats_on_purpose=longer_runs::only_a_run_that_did_too_little_is_repeated
repeats() { listed REPEATED | grep -v "$repeats_on_purpose" || true; }
sees_repeats() { listed REPEATED | grep "$repeats_on_purpose"; }

# Tests try again if a run has missed its bug, which a slow machine can cause. More repeats than this mean that Partita has become worse
# at finding bugs, or that a test's first try is too short.
repeats_max=8
few_repeats() {
    echo "Tests tried again $(repeats | wc -l) times, and may do so $repeats_max times."
    [ "$(repeats | wc -l)" -le $repeats_max ]
}

# What each failed test printed. A step's output is too long to search for that, and many services keep only the end of a log.
failures() { awk '/^---- .* ----$/ { left = 15 } /^(failures:|stack backtrace:)$/ { left = 0 } left-- > 0' "$logs"/*.log | cut -c1-1500; }

summary() {
    local status=$? group
    ! grep -q ^FAILED "$logs/summary" || status=1
    for group in "${background[@]}"; do kill -- "-$group" 2>/dev/null || true; done
    # If the step that failed was one in the background, its output has not been shown yet.
    for group in "${!background[@]}"; do cat "$logs/beside-$group"; done
    printf '\n== Tests that skipped\n'
    listed SKIPPED | grep . || echo none
    printf '\n== Tests that tried again\n'
    repeats | grep . || echo none
    printf '\n== Tests that failed\n'
    { failures; listed test | grep --text 'FAILED$'; } | grep --text . || echo none
    printf '\n== Steps, with their seconds on the clock and on the processors\n'
    cat "$logs/summary"
    printf '%12d        in all\n' $SECONDS
    rm -r "$logs"
    exit $status
}
trap summary EXIT

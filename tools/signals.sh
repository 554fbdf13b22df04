# shellcheck shell=bash
# Lets a script stop as the suite does: at the first signal, and only after the suite has cleaned up.

stopped_with=
stoppable_child=

# Runs a program, passes the first signal on to it, and waits for its end. After a signal it returns 128 plus its number.
# A shell alone passes nothing on, and a CI runner signals only the shell.
stoppable() {
    local status
    [ -z "$stopped_with" ] || return "$stopped_with"
    trap 'pass_on 129' HUP
    trap 'pass_on 130' INT
    trap 'pass_on 143' TERM
    # A job in the background would ignore Ctrl-C and have no input.
    (trap - INT && exec "$@") <&0 &
    stoppable_child=$!
    [ -z "$stopped_with" ] || kill -TERM "$stoppable_child" 2>/dev/null || true
    # Each signal ends a `wait`.
    while true; do
        status=0
        wait "$stoppable_child" || status=$?
        kill -0 "$stoppable_child" 2>/dev/null || break
    done
    stoppable_child=
    [ -n "$stopped_with" ] || trap - HUP INT TERM
    return "${stopped_with:-$status}"
}

# At a second signal, the suite would exit without its cleanup. A runner sends one after 7.5 s.
pass_on() {
    [ -z "$stopped_with" ] || return 0
    stopped_with=$1
    [ -z "$stoppable_child" ] || kill -TERM "$stoppable_child" 2>/dev/null || true
}

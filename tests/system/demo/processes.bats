#!/usr/bin/env bats
# The ground that quickstart and the system tests stand on: what is started is found again and ended.

setup() {
    # shellcheck source=tests/system/support.bash
    . "$TOP_SRCDIR/tests/system/support.bash"
    run=$(mktemp -d)
}

teardown() {
    processes_end
    rm -rf "$run"
}

@test "a process is started, found and ended" {
    process_start sleeper sleep 600
    process_alive sleeper
    process_end sleeper
    refute process_alive sleeper
    [ -z "$(processes)" ]
}

@test "a process that ignores TERM is killed" {
    process_start stubborn bash -c 'trap "" TERM; echo ready; while :; do sleep 0.1; done'
    wait_until 5 grep -q ready "$run/stubborn.log"
    process_end stubborn 1
    refute process_alive stubborn
}

@test "a process that was stopped is ended" {
    process_start frozen sleep 600
    process_signal frozen -STOP
    process_end frozen
    refute process_alive frozen
}

@test "children are ended with their parent" {
    process_start parent bash -c 'trap "" TERM; sleep 600 & echo "$!"; wait; wait'
    wait_until 5 test -s "$run/parent.log"
    child=$(cat "$run/parent.log")
    pid_alive "$child"
    process_end parent 1
    refute pid_alive "$child"
}

@test "children are ended after their parent was killed" {
    process_start parent bash -c 'sleep 600 & echo "$!"; wait'
    wait_until 5 test -s "$run/parent.log"
    child=$(cat "$run/parent.log")
    process_signal parent -KILL
    wait_until 5 refute process_alive parent
    process_end parent 1
    refute pid_alive "$child"
}

@test "a process whose first thread has ended is alive, and releases its lock before its end is reported" {
    process_start threads flock --no-fork "$run/lock" /usr/bin/python3 -c 'import ctypes, signal, threading, time
signal.signal(signal.SIGTERM, signal.SIG_IGN)
threading.Thread(target=time.sleep, args=(600,)).start()
ctypes.CDLL(None).pthread_exit(None)'
    read -r pid _ <"$run/threads.pid"
    wait_until 30 grep -q '^State:.Z' "/proc/$pid/status"
    pid_alive "$pid"
    process_alive threads
    process_end threads 1
    flock --nonblock "$run/lock" true
}

@test "a pid that belongs to somebody else by now is left alone" {
    sleep 600 3>&- &
    other=$!
    echo "$other 1" >"$run/gone.pid"
    refute process_alive gone
    process_end gone
    kill -0 "$other"
    kill "$other"
}

@test "a name that runs is not started twice" {
    process_start sleeper sleep 600
    refute process_start sleeper sleep 600
}

@test "waiting ends when the time is up" {
    refute wait_until 1 false
}

@test "free ports differ and nobody listens on them" {
    ports=$(free_ports 20)
    [ "$(sort -u <<<"$ports" | wc -l)" = 20 ]
}

@test "tests that run beside each other never get the same port, though nobody listens yet" {
    local i

    mkdir "$BATS_TEST_TMPDIR/tests"
    ports=$(for ((i = 0; i < 4; i++)); do TOP_BUILDDIR=$BATS_TEST_TMPDIR free_ports 100 & done)
    [ "$(sort -u <<<"$ports" | wc -l)" = 400 ]
}

@test "the demo ends no pipeline with a reader that quits early, because SIGPIPE would then end it at random" {
    refute grep -nE '[^|]\| *(head |grep -[a-zA-Z]*[qm])' "$TOP_SRCDIR/quickstart" "$TOP_SRCDIR"/demo/*.sh
}

# pool_key PROGRAM CA TPM: takes that TPM from the pool, checks it against its CA, and prints its endorsement key.
pool_key() {
    local state=$run/$1/$3 ca=$run/$1/$2

    rm -rf "$state"
    TCCP_TPM_POOL=$run TCCP_TEST_MARK=$1 swtpm_create "$state" "$ca" && swtpm_start "$state" || return
    TPM2TOOLS_TCTI=$(swtpm_tcti "$state") tpm2_nvread -C o -o "$run/ek.der" 0x1c0000a
    swtpm_stop "$state"
    openssl verify -CAfile "$ca/root.pem" -untrusted "$ca/issuer.pem" "$run/ek.der" >&2 &&
        openssl x509 -in "$run/ek.der" -noout -pubkey
}

@test "test programs share software TPMs, but no program gets the same TPM or CA twice" {
    first=$(pool_key one ca n1)
    replaced=$(pool_key one ca n1)
    foreign=$(pool_key one other-ca n1)
    [ "$first" != "$replaced" ]
    [ "$first" != "$foreign" ]
    refute cmp -s "$run"/one/{ca,other-ca}/root.pem
    [ "$(pool_key two ca n1)" = "$first" ]
}

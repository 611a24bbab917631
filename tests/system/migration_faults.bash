# shellcheck shell=bash
# Hitting one process at one moment of the migration of $vm. $how is "kill" or "freeze".
# shellcheck disable=SC2154  # the variables of the test and of the support files

# --- who is hit ---

source_node=n1
destination_node=n2

agent_of() {
    pgrep -P "$(process_pid "$1")" -x nodeagent
}

# The pid of a role in the migration; for members the leader of now.
victim_pid() {
    case $1 in
    leader) process_pid "$(leader)" ;;
    source-agent) agent_of $source_node ;;
    source-launcher) process_pid $source_node ;;
    source-qemu) perimeter_qemus $source_node | head -n 1 ;;
    source-store) pgrep -nP "$(process_pid $source_node)" -x tccp-disk ;;
    destination-store) pgrep -nP "$(process_pid $destination_node)" -x tccp-disk ;;
    destination-agent) agent_of $destination_node ;;
    destination-launcher) process_pid $destination_node ;;
    destination-qemu) perimeter_qemus $destination_node | head -n 1 ;;
    source-tpm) pgrep -nP "$(process_pid $source_node)" -x tccp-tpm ;;
    destination-tpm) pgrep -nP "$(process_pid $destination_node)" -x tccp-tpm ;;
    *-swtpm) pgrep -P "$(victim_pid "${1%swtpm}tpm")" ;;
    esac
}

# What a supervisor would start again is started again.
restart_dead() {
    local name

    for name in $(perimeter_names member) $(perimeter_names node); do
        process_alive "$name" || {
            process_end "$name"
            perimeter_start "$name"
        }
    done
}

# hit VICTIM: kills it, or freezes it for a while.
hit() {
    local pid

    pid=$(victim_pid "$1") && [ -n "$pid" ] || return 0
    if [ "$how" = kill ]; then
        kill -KILL "$pid"
    else
        kill -STOP "$pid"
        sleep 2 # How long it is frozen is the fault itself.
        kill -CONT "$pid"
    fi
}

# --- a migration that has come so far ---

log_has() {
    tail -c "+$(($(cat "$perimeter/mark.$1") + 1))" "$run/$1.log" | grep -q -- "$2"
}

begin() {
    local node

    for node in n1 n2; do
        stat -c %s "$run/$node.log" >"$perimeter/mark.$node"
    done
    # What an earlier one left is to be destroyed first.
    eventually 20 tc1 tc2 tc3 n1 n2 -- migration_begun
}

migration_begun() {
    perimeter_ctl vm migrate "$vm" --node "$destination_node" --timeout 20s >/dev/null 2>&1
}

followers_signal() {
    local name leading=$1

    for name in $(perimeter_names member); do
        [ "$name" = "$leading" ] || process_signal "$name" "$2"
    done
}

# at MOMENT VICTIM: hits it then.
at() {
    local moment=$1 victim=$2 leading agent

    case $moment in
    ticket)
        begin
        eventually 10 n1 n2 -- log_has $source_node migration-ticket
        hit "$victim"
        ;;
    copy)
        begin
        eventually 20 n1 n2 -- log_has $source_node migration-copies-disk
        hit "$victim"
        ;;
    transfer)
        begin
        eventually 20 n1 n2 -- log_has $source_node migration-begins
        hit "$victim"
        ;;
    frozen)
        # Both sides are complete, and the decision cannot be made.
        leading=$(leader)
        begin
        eventually 20 n1 n2 -- log_has $source_node migration-begins
        followers_signal "$leading" -STOP
        eventually 20 n1 n2 -- log_has $source_node migration-complete
        eventually 20 n1 n2 -- log_has $destination_node migration-complete
        if [ "$victim" = leader ]; then
            kill "-$([ "$how" = kill ] && echo KILL || echo STOP)" "$(process_pid "$leading")"
        else
            hit "$victim"
        fi
        followers_signal "$leading" -CONT
        [ "$how" = kill ] || process_signal "$leading" -CONT || true
        ;;
    decided)
        # It was given to the destination, whose agent does not hear it.
        begin
        eventually 20 n1 n2 -- log_has $destination_node migration-complete
        agent=$(agent_of $destination_node)
        kill -STOP "$agent"
        eventually 10 n1 n2 -- log_has $source_node migration-complete
        hit "$victim"
        kill -CONT "$agent" 2>/dev/null || true
        ;;
    esac
}

# A lab for one test file or benchmark, and the manual's commands in it.
# shellcheck shell=bash

# shellcheck source=tests/support/claims.sh
. "${TOP_SRCDIR:?}/tests/support/claims.sh"
# shellcheck source=tests/support/examples.sh
. "$TOP_SRCDIR/tests/support/examples.sh"
# shellcheck source=demo/processes.sh
. "$TOP_SRCDIR/demo/processes.sh"

lab()
{
    "$TOP_SRCDIR/lab/lab" "$@"
}

# Boots five empty hosts, and prepares $site as section 1 of docs/operate/install.md does. TCCP_PACKAGES may name a
# directory with packages that are built already.
lab_begin()
{
    desk=$(mktemp -d /var/tmp/tccp-test-XXXXXX)
    export desk site=$desk/site TCCP_LAB=$desk/lab playbooks=$TOP_SRCDIR/ansible
    mkdir "$site"
    ln -s "$playbooks" "$desk/ansible"
    ln -s "${TOP_BUILDDIR:?}" "$desk/build"
    ln -s "$TOP_BUILDDIR/guest/demo" "$site/guest"
    "$TOP_SRCDIR/guest/build-guest" "$TOP_BUILDDIR/guest/demo" >&2
    if [ -n "${TCCP_PACKAGES:-}" ]; then
        cp -r "$TCCP_PACKAGES" "$site/packages"
    else
        flock "$TOP_BUILDDIR/config.status" "$TOP_SRCDIR/build-aux/build-packages" "$TOP_BUILDDIR" "$site/packages" >&2
    fi
    lab up tc1 tc2 tc3 n1 n2
}

lab_finish()
{
    [ -n "${desk:-}" ] || return 0
    if [ -n "${TCCP_KEEP:-}" ]; then
        echo "# still running: TCCP_LAB=$TCCP_LAB" >&3
    else
        lab down && rm -rf "$desk"
    fi
}

# manual PAGE [HEADING]: prints the `sh` blocks of a page in docs/operate, or of one of its sections.
manual()
{
    page_blocks sh "$TOP_SRCDIR/docs/operate/$1" "${2:-}" || echo 'echo the manual has no such section; false'
}

# Runs commands in a shell on the lab's network, without the caller's own settings for tccpctl.
lab_shell()
{
    lab run env -u TCCP_CONTEXT -u TCCP_FORMAT -u XDG_CONFIG_HOME -u XDG_STATE_HOME -C "$desk" "HOME=$desk" \
        bash -euo pipefail -c "$1" bash "${@:2}" </dev/null 3>&-
}

# Runs the commands, and saves the state of their shell for lab_continue.
lab_start_shell()
{
    lab_shell "$1"'
        declare -p PATH ANSIBLE_{CONFIG,INVENTORY} TCCP_{ADDR,PERIMETER,IDENTITY} >"$desk/shell"'
}

lab_continue()
{
    lab_shell '. "$desk/shell"; cd "$site"; '"$1" "${@:2}"
}

# Follows the installation guide, which ends with carol's VM "web".
lab_install()
{
    lab_start_shell "$(manual install.md)"
}

operator()
{
    lab_continue 'tccpctl "$@"' "$@"
}

carol()
{
    operator --identity carol.key "$@"
}

# play PLAYBOOK [OPTION...]
play()
{
    lab_continue 'ansible-playbook "$playbooks/$1" "${@:2}"' "$@"
}

# holds FILTER COMMAND...: whether a jq filter is true of what a tccpctl command tells the operator.
holds()
{
    local answer

    answer=$(operator "${@:2}" -o json) || return 2
    jq -e "$1" <<<"$answer" >/dev/null
}

# invocation HOST UNIT: prints an id that changes whenever the unit starts.
invocation()
{
    lab in "$1" systemctl show --property=InvocationID --value "$2"
}

# ended_with STATUS [TEXT]: checks the result of bats' `run`, and shows its output if the test fails.
# shellcheck disable=SC2154  # bats sets these variables.
ended_with()
{
    echo "$output"
    [[ $status == "$1" && $output == *"${2:-}"* ]]
}

# Prints the last number that the demo guest has written to its console.
guest_count()
{
    carol vm log "$1" | awk '$1 == "count" { count = $2 } END { print count + 0 }'
}

guest_counts_above()
{
    [ "$(guest_count "$1")" -gt "$2" ]
}

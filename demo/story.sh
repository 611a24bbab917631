# What the stories of quickstart share: how they are told, and their customers.
# shellcheck shell=bash disable=SC2154  # the variables are quickstart's

# The story is told in chapters. Each says why it matters, and then has steps that end with "ok" or "not ok".
chapters=0
step_start=

heading()
{
    chapters=$((chapters + 1))
    printf '\n%d. %s\n' $chapters "$1"
}

# chapter TITLE, with its introduction on standard input.
chapter()
{
    heading "$1"
    sed 's/^/   /'
}

step()
{
    step_start=$SECONDS
    doing=$1
    [ ! -t 1 ] || printf '   %s ...\r' "$1"
}

step_erase()
{
    [ ! -t 1 ] || printf '\033[K'
}

done_step()
{
    step_erase
    ok "$1"
    printf '%s\n' "$1" >>"$details"
    detail "This took $((SECONDS - step_start)) s."
}

# Ends a step that is only a detail of the story.
done_quietly()
{
    step_erase
    detail "$1 This took $((SECONDS - step_start)) s."
}

# detail TEXT: saves it, and prints it with --verbose.
detail()
{
    local text="     ${1//$'\n'/$'\n'     }"

    printf '%s\n' "$text" >>"$details"
    [ -z "$verbose" ] || printf '%s\n' "$text"
}

# failed FUNCTION: says which step failed and where to look, and ends the demo with that function.
failed()
{
    local name

    trap - EXIT
    step_erase
    printf 'not ok %s\n' "${doing:-quickstart}" >&2
    for name in $(processes); do
        printf -- '--- %s\n' "$name" >&2
        tail -n 3 "$run/$name.log" >&2 || true
    done
    "$1" || true
    printf 'quickstart: %s/ has the logs\n' "$(shown "$run")" >&2
    exit 1
}

# as_user NAME ARGUMENTS...: a customer, with its own key and the same coordinator.
as_user()
{
    local name=$1 addresses

    shift
    mapfile -t addresses < <(perimeter_addresses)
    perimeter_tool "$@" "${addresses[@]}" --perimeter "$(cat "$perimeter/id")" --identity "$perimeter/$name.key"
}

customer()
{
    as_user carol "$@"
}

customer_add()
{
    perimeter_step perimeter_tool user new "$1" --no-passphrase --out "$perimeter/$1.key"
    perimeter_step perimeter_ctl user add "$1" --role customer --public-key "$perimeter/$1.key.pub"
    perimeter_step as_user "$1" user enroll --wait
}

# seal DIRECTORY [CUSTOMER]: the demo guest, under a fresh key.
seal()
{
    local guest=$build/guest/demo

    perimeter_step as_user "${2:-carol}" image seal "$guest/disk.raw" --out "$1" --kernel "$guest/kernel" \
        --initrd "$guest/initrd" --append "$(cat "$guest/user-cmdline")" --memory 96M --vcpu 1
}

# shown PATH: prints it as the user types it at the top of the source tree.
shown()
{
    printf '%q' "${1#"${dev%/*}"/}"
}

# outside COMMAND...: runs it in this machine's network, also from a demo that has a network of its own.
outside()
{
    ${TCCP_OUTER_NETWORK:+nsenter "--net=$TCCP_OUTER_NETWORK"} "$@"
}

# path_settings DIRECTORY: prints the line with which a shell finds the programs, and their manual in that directory.
path_settings()
{
    install -d -m 755 "$1/man" "$1/man/man1"
    ln -sf "$build/cli/tccpctl.1" "$top/docs/man/tccp-share.1" "$1/man/man1"
    # shellcheck disable=SC2016  # for that shell
    printf 'export PATH=%q:$PATH MANPATH=%q:${MANPATH:-}\n' "$build/cli" "$1/man"
}

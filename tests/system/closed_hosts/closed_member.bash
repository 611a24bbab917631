# Members that run closed under tests/support/tools/member_init.c, which describes their files.
# shellcheck shell=bash

# shellcheck source=tests/system/support.bash
. "${TOP_SRCDIR:?}/tests/system/support.bash"

closed_make()
{
    local name

    perimeter_begin && perimeter_make "$1" 1 || return 1
    for name in $(perimeter_names member); do
        mkdir "$perimeter/$name/drive"
        sed -i 's|/state"|/drive/mounted/tcd"|' "$perimeter/$name/tcd.conf"
    done
}

closed_start()
{
    local name

    for name in "$@"; do
        : >"$run/$name.log"
        process_start "$name" "$programs/tests/support/tools/member_init" "$perimeter/$name/drive" \
            "$programs/tcd/tcd" --config="$perimeter/$name/tcd.conf"
    done
}

power_cut()
{
    local name

    for name in "$@"; do
        process_signal "$name" -KILL || true # It may have ended already.
        process_end "$name"
        rm -f "$perimeter/$name/drive/mounted"
        swtpm_reset "$perimeter/tpm/$name"
    done
}

# says MEMBER TEXT: waits for it in the log of this start.
says()
{
    eventually 30 "$1" -- perimeter_logged "$1" "$2"
}

# put_back COPY PLACE
put_back()
{
    rm -rf "$2"
    cp -a "$1" "$2"
}

# endorse REQUEST [OPTION...]
endorse()
{
    local key

    for key in 2 3; do
        perimeter_step perimeter_tool ete endorse "$@" --manifest manifest.signed --key "ete/key-$key.pem" --yes || return
    done
}

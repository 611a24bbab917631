# `./quickstart host`: the same VM on an ordinary and on a closed host. quickstart sources this after closed.sh, and
# provides chapter, step and the other functions that tell a story.
# shellcheck shell=bash disable=SC2154,SC2034  # the variables are shared with quickstart and its libraries

# The guest draws its password itself, so that it exists only in the guest's memory and on its owner's console.
story_user_data()
{
    cat <<'END'
#!/bin/sh
echo "the password is $(head -c 6 /dev/urandom | xxd -p)" | tee /run/password >/dev/console
END
}
story_secret='the password is [0-9a-f]{12}'

story_read_memory()
{
    find -L "/proc/$(perimeter_qemus n1)/fd" -maxdepth 1 -type f -size $((96 << 20))c \
        -exec env LC_ALL=C grep -m 1 -azoE "$story_secret" {} \; -quit | tr -d '\0' | grep .
}

story_ordinary()
{
    chapter "An ordinary host" <<END
On a host that runs plain Debian, the operator can log in as root.
END
    step "Starting a coordinator, a node and a customer's VM"
    perimeter=$dev/ordinary run=$dev/ordinary/run
    perimeter_make 1 1
    perimeter_launcher n1
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    perimeter_start n1
    customer_add carol
    seal "$perimeter/web"
    wait_until 60 perimeter_node_serves n1
    perimeter_step customer vm launch "$perimeter/web" --name web --user-data "$dev/user-data" --wait --timeout 2m
    wait_until 300 story_read_memory >"$run/secret"
    done_step "A customer's VM made up a password. Root ran grep on the VM's memory:
   \"$(cat "$run/secret")\""
    perimeter_end
}

story_closed()
{
    chapter "Closed hosts" <<END
A closed host boots one signed image without a shell or a login, and proves
that with its TPM. Here two such hosts boot in an emulator, which is slow.
END
    step "Building the images from Debian's packages"
    perimeter=$dev run=$dev/run
    closed_site tc1 n1
    closed_guide '1. Build the images'
    done_step "The images of a coordinator member and of a node are built and signed."
    detail "$(grep ' sha256:' "$run/guide.log")"

    step "Booting both hosts, and approving them"
    closed_found
    done_step "The key holders approved both images. The hosts booted them and registered."
    detail "$(tccpctl host status n1)"

    step "Booting the same VM on the closed node"
    closed_cmdline=${closed_cmdline:-user-cmdline} closed_customer >>"$run/guide.log" 2>&1
    perimeter_step closed_launch web --user-data "$dev/user-data"
    closed_eventually closed_guest_shows web "$story_secret"
    carol vm proof get web >"$run/proof" 2>&1
    closed_proof_says_yes web
    done_step "The VM runs, and only its owner sees its password. Its proof says:
   \"$(sed -n 's/^HOST PROFILE */host profile: /p' "$run/proof")\""
    detail "$(cat "$run/proof")"
}

story_pause()
{
    cat <<END

The hosts tc1 and n1 keep running. To try them, open a second terminal:
    ${SUDO_UID:+sudo }nsenter --target $$ --net --mount bash
    . ${perimeter@Q}/settings
    tccpctl host status n1
    tccpctl vm log web --identity carol.key
Press Enter to continue.
END
    read -r || true
}

story_cheat()
{
    local version slot

    chapter "Try to get in" <<END
The operator owns the machine and its Secure Boot key, and so can boot an
image that has grep in it.
END
    step "Adding grep to the node's image, and booting that"
    # The node may have been updated during the pause, and grep is to be the only difference.
    version=$(closed_status n1 .version)
    slot=$(closed_status n1 .slot)
    closed_cut n1
    perimeter_step closed_build spy --version "$version" --add /usr/bin/grep=/usr/bin/grep node
    closed_plant n1 spy/node.efi "$slot"
    closed_on n1
    closed_await n1 'diagnosis code=boot-refused'
    [ "$(closed_status n1 .volume_mounted)" = false ]
    done_step "The node was refused, and got neither the VM's key nor that of its own disk:
$(closed_status n1 .text | fold -sw 76 | sed 's/^/   /')"
}

story_host()
{
    story_user_data >"$dev/user-data"
    story_ordinary
    story_closed
    [ -z "$pause" ] || story_pause
    story_cheat
    perimeter_end
    cat <<END

These hosts were emulated. Root on your computer could read the emulator's
memory, as somebody with a probe on a real server's memory bus could. Their
TPMs are software, so a VM with --require hardware-tpm would not run on them.

The hosts are off again. Their consoles are in ${run#"$top"/}/.
docs/operate/closed-hosts.md shows how to set up real ones.
END
}

# shellcheck shell=bash
# The story of `./quickstart ceph`. It uses the functions and variables of quickstart.
# shellcheck disable=SC2154,SC2034

story_ceph_cloud()
{
    local name

    chapter "Start Ceph and a cloud" <<END
Ceph keeps the disks, so that no disk depends on one node. It gets only
encrypted blocks, and never a key.
END
    step "Starting Ceph"
    perimeter_make 1 2
    ceph_start 2
    done_step "Ceph runs with two OSDs, and each holds a copy of the pool \"tccp\"."

    step "Starting a coordinator and two nodes"
    for name in n1 n2; do
        perimeter_configure_node $name
    done
    perimeter_vm_uid=${perimeter_vm_uid:-760000}
    perimeter_launcher n1
    perimeter_vm_uid=$((perimeter_vm_uid + 10000)) perimeter_launcher n2
    perimeter_start tc1
    perimeter_bootstrap
    perimeter_enroll
    for name in n1 n2; do
        perimeter_start $name
    done
    for name in n1 n2; do
        wait_until "$patience_s" story_ceph_node_is_ready $name
    done
    done_step "Two nodes, n1 and n2, passed attestation and reach the pool."
    detail "$(grep ^ceph "$perimeter/n1/nodeagent.conf")"
}

story_ceph_node_is_ready()
{
    perimeter_node_serves "$1" && [ "$(perimeter_json '.unmarked | length' node get "$1")" = 0 ]
}

# Prints the last line that the guest has reported as saved, once there are three.
story_ceph_saved()
{
    customer vm log demo 2>/dev/null | whole_lines | sed -n 's/^journal: saved line \([0-9]*\).*/\1/p' |
        awk '{ last = $1 } END { print last; exit NR < 3 }'
}

# Prints how many lines the guest has found at its boot on n2.
story_ceph_found()
{
    [ "$(perimeter_json .node vm get demo)" = n2 ] &&
        customer vm log demo 2>/dev/null | sed -n 's/^journal: found \([0-9]*\) lines.*/\1/p' | grep .
}

story_ceph_vm()
{
    chapter "Run a VM that keeps writing" <<END
The guest appends a line to a file twice a second, and reports each line once
it has been flushed to the disk.
END
    step "Launching the VM on n1"
    customer_add carol
    seal "$perimeter/image"
    cat >"$perimeter/user-data" <<'END'
#!/bin/sh
# tccp.quiet
touch /data/journal
echo "journal: found $(wc -l </data/journal) lines"
while true; do
    echo 'a secret of the customer' >>/data/journal
    sync
    echo "journal: saved line $(wc -l </data/journal)"
    usleep 500000
done
END
    perimeter_step customer vm launch "$perimeter/image" --name demo --node n1 --may-migrate --after 1s \
        --user-data "$perimeter/user-data" --wait --timeout "${patience_s}s"
    wait_until "$patience_s" story_ceph_saved >/dev/null
    done_step "The VM runs on n1, and its disk is an image in the pool."

    step "Searching the image for the guest's text"
    ceph_tool rbd export --no-progress "tccp/$(ceph_tool rbd ls tccp)" "$perimeter/exported"
    [ "$(grep -acF 'a secret of the customer' "$perimeter/exported")" = 0 ]
    rm "$perimeter/exported"
    done_step "Ceph's administrator exported the image, and found none of the guest's text."
}

story_ceph_failure()
{
    local saved found

    chapter "Lose a node" <<END
The coordinator waits until the node's lease has expired, so that the VM never
runs twice. It then starts the VM on the other node.
END
    step "Killing n1"
    saved=$(story_ceph_saved)
    pkill -KILL -s "$(process_pid n1)"
    process_end n1
    done_step "All processes of n1 were killed, after the guest had saved $saved lines."

    step "Waiting for the VM to boot on n2"
    found=$(wait_until "$patience_s" story_ceph_found)
    [ "$found" -ge "$saved" ]
    wait_until "$patience_s" story_ceph_saved >/dev/null
    done_step "The VM restarted on n2, found $found lines, and is writing again."

    step "Looking at Ceph's blocklist"
    ceph_tool ceph osd blocklist ls 2>/dev/null | grep . >"$run/blocklist"
    done_step "Ceph now refuses n1's old connection, should that ever wake up."
    detail "$(cat "$run/blocklist")"
}

story_ceph()
{
    perimeter_unshared=yes perimeter_exports='' perimeter_lease=10s
    # Only the main demo can start over if KVM does not work.
    [ "$perimeter_accelerator" != auto ] || perimeter_accelerator=tcg
    cat <<END

This demo shows a VM that outlives its node. Ceph, the nodes and their TPMs all
run on your computer, and stop when the demo ends.
END
    story_ceph_cloud
    story_ceph_vm
    story_ceph_failure
    perimeter_end
    rm -rf "$perimeter"/ceph/osd*
    printf '\nThe demo has stopped. docs/operate/ceph.md connects nodes to your own Ceph.\n'
}

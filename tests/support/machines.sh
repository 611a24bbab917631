#!/bin/bash
# machines.sh FOLDER COMMANDS: runs the commands as an operator who has a machine for each member and node.
#
# Everything is in namespaces of its own: network, mounts and processes end with this script, and nothing of it is seen
# on the machine where it runs. A member or node is a network namespace behind a bridge, with folders of its own and a
# software TPM; /etc/hosts knows all of them. In the place of sshd and systemd stand two small programs: `ssh` enters a
# machine, `systemctl` does what a unit of ours says, and names the TPM in the configuration, which has no device here.
# What they start are the programs as they are. Memory cannot be locked everywhere: the perimeter has to be one for
# development.
#
# For emergencies: `reboot` on a machine resets its TPM and starts its units again, with another PCR 0 if the file
# `unapproved` is in root's home. A machine is unreachable while FOLDER/NAME/off exists. If FOLDER/clock exists at the
# start, all programs' wall clocks are ahead by as many seconds as it says.
#
# FOLDER gets work/, where the commands run, and a folder for each machine with its log. TOP_SRCDIR and TOP_BUILDDIR say
# where the programs are; root is needed.
set -euo pipefail

if [ "${TCCP_MACHINES:-}" != inside ]; then
    exec env TCCP_MACHINES=inside unshare --net --mount --pid --fork --kill-child --mount-proc "$BASH" "$0" "$@"
fi

folder=$1
commands=$(realpath "$2")
machines="tc1 tc2 tc3 n1 n2"

# shellcheck source=demo/swtpm.sh
. "${TOP_SRCDIR:?}/demo/swtpm.sh"

# layer PATH: what is written there from now on goes to the folder alone.
layer()
{
    local upper=$folder/layers$1

    mkdir -p "$upper/above" "$upper/work"
    mount -t overlay tccp -o "lowerdir=$1,upperdir=$upper/above,workdir=$upper/work" "$1"
}

# What all machines have in common: names, the user, the programs.
installation_make()
{
    local name number=10

    layer /etc
    layer /usr/sbin
    layer /var/lib
    mkdir -p /etc/tccp /var/lib/tccp
    printf '127.0.0.1 localhost\n' >/etc/hosts
    for name in $machines; do
        number=$((number + 1))
        printf '10.77.0.%d %s\n' $number "$name" >>/etc/hosts
    done
    getent passwd tccp >/dev/null || useradd --system --user-group --home-dir /var/lib/tccp tccp
    install "$TOP_BUILDDIR/tcd/tcd" "$TOP_BUILDDIR/nodeagent/nodeagent" "$TOP_BUILDDIR/cli/tccpctl" \
        "$TOP_BUILDDIR/nodeagent/launcher/tccp-launcher" "$TOP_BUILDDIR/nodeagent/launcher/tccp-disk" \
        "$TOP_BUILDDIR/nodeagent/launcher/tccp-monitor" "$TOP_BUILDDIR/nodeagent/launcher/tccp-tpm" /usr/sbin
}

# machine_make NAME: its network, its folders, its TPM.
machine_make()
{
    local name=$1 own=$folder/$1 address pid path

    address=$(awk -v name="$name" '$2 == name { print $1 }' /etc/hosts)
    mkdir -p "$own/root" "$own/srv" "$own/run" "$own/etc/tccp" "$own/var/lib/tccp"
    unshare --net --mount sleep infinity &
    pid=$!
    until [ "$(readlink "/proc/$pid/ns/net")" != "$(readlink /proc/$$/ns/net)" ] &&
        [ "$(cat "/proc/$pid/comm")" = sleep ]; do
        sleep 0.01
    done
    printf '%d\n' $pid >"$own/pid"
    ip link add "to-$name" type veth peer name eth0 netns $pid
    ip link set "to-$name" master machines up
    for path in /root /srv /run /etc/tccp /var/lib/tccp; do
        nsenter -t $pid -m mount --bind "$own$path" $path
    done
    nsenter -t $pid -n sh -c "ip link set lo up && ip link set eth0 up && ip address add $address/24 dev eth0"
    swtpm_create "$own/tpm" "$folder/ca" p256
    swtpm_start "$own/tpm"
    chown tccp "$own/tpm" "$own"/tpm/sock*
}

# What stands for sshd and systemd, and for a TPM that has no device.
tools_make()
{
    mkdir -p "$folder/bin" "$folder/machine-bin"
    cat >"$folder/bin/ssh" <<END
#!/bin/bash
name=\${1#root@}
shift
[ ! -e "$folder/\$name/off" ] || exit 255
exec nsenter -t "\$(cat "$folder/\$name/pid")" -m -n env -i HOME=/root MACHINE="$folder/\$name" \\
    ${clock[*]} \\
    PATH="$folder/machine-bin:/usr/sbin:/usr/bin:/sbin:/bin" sh -c "cd; \$*"
END
    for program in tcd nodeagent; do
        # shellcheck disable=SC2016 # the machine's shell sees to it
        printf '#!/bin/sh\nexec /usr/sbin/%s "$@" --tcti="swtpm:path=$MACHINE/tpm/sock"\n' $program \
            >"$folder/machine-bin/$program"
    done
    cat >"$folder/machine-bin/systemctl" <<'END'
#!/bin/bash
# systemctl enable --now UNIT, systemctl start UNIT, systemctl stop UNIT
set -euo pipefail
name=${!#}
unit=$UNITS/$name.service.in
is_active() { [ -e "$MACHINE/$name.pid" ] && grep -qs '^State:.[^Z]' "/proc/$(cat "$MACHINE/$name.pid")"/task/*/status; }
case $* in
"enable --now $name" | "start $name")
    if is_active; then exit; fi
    ;;
"stop $name")
    if is_active; then kill "$(cat "$MACHINE/$name.pid")"; fi
    while is_active; do sleep 0.02; done
    exit
    ;;
*) exit 64 ;;
esac
setting() { sed -n "s/^$1=//p" "$unit" | sed 's|@sbindir@|/usr/sbin|g'; }
user=$(setting User)
for file in tcd nodeagent; do
    [ ! -e /etc/tccp/$file.conf ] || grep -q ^tcti /etc/tccp/$file.conf ||
        printf 'tcti = "swtpm:path=%s"\ndevelopment = true\n' "$MACHINE/tpm/sock" >>/etc/tccp/$file.conf
done
for folder in /var/lib/$(setting StateDirectory) /run/$(setting RuntimeDirectory); do
    install -d -o "${user:-root}" -m 0711 "$folder"
done
setting ExecStartPre | while read -r command; do
    ${command##*([-+])} 2>/dev/null || true
done
read -ra command <<<"$(setting ExecStart)"
[ -z "$user" ] || command=(setpriv --reuid="$user" --regid="$user" --init-groups "${command[@]}")
setsid "${command[@]}" </dev/null >>"$MACHINE/log" 2>&1 &
echo $! >"$MACHINE/$name.pid"
END
    cat >"$folder/machine-bin/reboot" <<'END'
#!/bin/bash
set -euo pipefail
export TPM2TOOLS_TCTI=swtpm:path=$MACHINE/tpm/sock TSS2_LOG=all+none
units=$(basename -s .pid "$MACHINE"/*.pid)
for unit in $units; do systemctl stop "$unit"; done
swtpm_ioctl --unix "$MACHINE/tpm/sock.ctrl" -i
tpm2_startup -c
[ ! -e ~/unapproved ] || tpm2_pcrextend "0:sha256=$(printf 'f%.0s' {1..64})"
for unit in $units; do systemctl start "$unit"; done
END
    # shellcheck disable=SC2016 # the machine's shell sees to it
    printf '#!/bin/sh\ntail -n 20 "$MACHINE/log"\n' >"$folder/machine-bin/journalctl"
    sed -i "s|^set -euo pipefail|&; shopt -s extglob; UNITS=$TOP_SRCDIR/packaging/systemd|" "$folder/machine-bin/systemctl"
    chmod +x "$folder"/bin/* "$folder"/machine-bin/*
}

mkdir -p "$folder/desk"
chmod 711 "$folder"
installation_make
clock=()
if [ -e "$folder/clock" ]; then
    install "$TOP_BUILDDIR/tests/support/tools/wall_clock.so" "$folder"
    clock=("LD_PRELOAD=$folder/wall_clock.so" "TEST_WALL_CLOCK=$folder/clock")
fi
tools_make
ip link set lo up
ip link add machines type bridge
ip link set machines up
ip address add 10.77.0.1/24 dev machines
for name in $machines; do
    machine_make "$name"
done
cat "$folder/ca/root.pem" "$folder/ca/issuer.pem" >"$folder/desk/tpm-ca.pem"
cd "$folder/desk"
export HOME=$folder/desk PATH=$folder/bin:$PATH
unset TCCP_ADDR TCCP_PERIMETER TCCP_IDENTITY TCCP_CONTEXT
# On a terminal, at which somebody answers what is asked.
mkfifo "$folder/answers"
script -qec "stty -echo; env ${clock[*]} bash -euo pipefail $commands" /dev/null <>"$folder/answers" |
    while IFS= read -r -d ' ' word || { printf '%s' "$word" && false; }; do
        printf '%s ' "$word"
        case $word in
        *'[y/N]') printf 'yes\n' ;;
        *.pem: | *more:) printf 'correct horse\n' ;;
        esac >"$folder/answers"
    done

# Makes the part of an image that is the same for every perimeter and version: the root tree, the initrd around it,
# and the list of the packages that they contain. The functions work on $root and $initrd, for $role and $variant.
# shellcheck shell=bash disable=SC2154  # appliance/build sets the variables

# appliance/ima-policy lets programs run only from the file system with this UUID.
root_uuid=74636370-686f-7374-8000-000000000001

# packaged FILE...: prints unpacked files, and notes them for the bill of materials.
packaged()
{
    realpath -e -- "$@" >>"$work/taken" || die "The pinned packages lack a file that the image needs."
    cat -- "$@"
}

# root_put MODE PATH: writes standard input to the root.
root_put()
{
    install -D -T -m "$1" /dev/stdin "$root$2"
}

root_add_files()
{
    local mode path source variables=/usr/share/OVMF/OVMF_VARS_4M.ms.fd

    usr_merged_make "$root"
    mkdir -p "$root"/{dev,proc,sys,run,tmp,var/lib/tccp}
    rows "$parts/files" "$role" | while read -r mode path source; do
        packaged "$base${source:-$path}" | root_put "$mode" "$path"
    done
    [ "$role" != node ] || uefi_variables_extend "$base$variables" | root_put 644 $variables
    ln -s ../lib/x86_64-linux-gnu/ld-linux-x86-64.so.2 "$root/usr/lib64/"
    packaged "$base"/usr/share/ca-certificates/mozilla/*.crt | root_put 644 /etc/ssl/certs/ca-certificates.crt
    mkdir "$root/usr/lib/ssl"
    ln -s ../../../etc/ssl/certs/ca-certificates.crt "$root/usr/lib/ssl/cert.pem"
    root_put 644 /etc/ima/ima-policy <"$top/appliance/ima-policy"
    install -m 644 "$parts"/{passwd,group} "$root/etc/"
    ln -s /run/etc/{resolv.conf,hosts} "$root/etc/"
}

# program_install PATH-IN-BUILD-DIRECTORY FILE
program_install()
{
    pinned strip -o "$2" "$programs/$1"
    chmod 755 "$2"
}

# Only the executable bit counts, because the others depend on the user's umask.
addition_mode()
{
    if [ -x "$1" ]; then echo 755; else echo 644; fi
}

root_add_additions()
{
    local addition path mode

    for addition in "${additions[@]}"; do
        path=${addition%%=*}
        mode=$(addition_mode "${addition#*=}")
        # A replacement keeps the mode, so that QEMU stays unreadable.
        [[ -L $root$path || ! -f $root$path ]] || mode=$(stat -c %a "$root$path")
        root_put "$mode" "$path" <"${addition#*=}"
    done
}

# Adds the libraries that the root's files need, then those that the new libraries need, until none is missing.
root_add_libraries()
{
    local files name path

    mapfile -t files < <(find "$root" -type f ! -path "$root/usr/lib/modules/*" ! -path "$root/usr/lib/firmware/*")
    while [ ${#files[@]} != 0 ]; do
        # readelf fails for the files that are not ELF, but still reads the others.
        pinned readelf --dynamic "${files[@]}" >"$work/dynamic" 2>/dev/null || [ $? = 1 ]
        files=()
        while read -r name; do
            path=$library_directory/$name
            [ ! -e "$root$path" ] || continue
            [ -e "$base$path" ] || die "A program needs $name, which no pinned package has." \
                "Add its package to appliance/image/packages and refresh the lock, or use --add $path=FILE."
            packaged "$base$path" | root_put 755 "$path"
            files+=("$root$path")
        done < <(sed -n 's/.*(NEEDED).*\[\(.*\)\]$/\1/p' "$work/dynamic")
    done
}

# module_files NAME...: prints the files of these modules and of all that they need, in the order of loading.
module_files()
{
    pinned modprobe -C /dev/null -d "$kernel" -S "$release" --show-depends --all "$@" |
        sed -n 's,^insmod .*\(/lib/modules/.*\.ko\)\.xz.*,\1,p' | awk '!seen[$0]++'
}

# The root is compressed as a whole, and LZ4 unpacks much faster than the modules' own xz.
module_unpack()
{
    packaged "$kernel$1.xz" | pinned xz --decompress
}

root_add_modules()
{
    local file

    rows "$parts/modules" "$role" | tr ' ' '\n' | root_put 644 /etc/modules
    # By default, these create network devices that nobody uses.
    printf 'options %s\n' 'ifb numifbs=0' 'bonding max_bonds=0' | root_put 644 /etc/modprobe.d/network.conf
    # shellcheck disable=SC2046  # a list of names
    module_files $(rows "$parts/modules" "$role" "$variant") >"$work/modules"
    ! grep -q pstore "$work/modules" || die "A pstore module would save crash reports, which can hold a guest's data."
    while read -r file; do
        module_unpack "$file" | root_put 644 "$file"
    done <"$work/modules"
    cp "$kernel/lib/modules/$release"/modules.{order,builtin,builtin.modinfo} "$root/lib/modules/$release/"
    pinned depmod -C /dev/null -b "$root" "$release"
}

root_add_device_firmware()
{
    local pattern file

    rows "$parts/firmware" "$variant" | while read -r pattern; do
        for file in "$kernel"/usr/lib/firmware/$pattern; do
            packaged "$file" | root_put 644 "${file#"$kernel"}"
        done
    done
}

initrd_add_modules()
{
    local file

    module_files loop erofs | while read -r file; do
        module_unpack "$file" >"$initrd/modules/${file##*/}"
        echo "/modules/${file##*/}"
    done >"$initrd/modules/order"
}

# The kernel looks for these two files before it unpacks the initrd.
initrd_add_microcode()
{
    local directory=$initrd/kernel/x86/microcode

    mkdir -p "$directory"
    packaged "$kernel"/usr/lib/firmware/intel-ucode/* >"$directory/GenuineIntel.bin"
    packaged "$kernel"/usr/lib/firmware/amd-ucode/*.bin >"$directory/AuthenticAMD.bin"
}

# Removes what a tree has from the build machine: times, and modes that it inherited from the cache's directory.
tree_normalize()
{
    find "$1" -type d -exec chmod 00755 {} +
    find "$1" -type f ! -perm /111 -exec chmod 644 {} +
    find "$1" -exec touch -h -d @0 {} +
}

# cpio_header NAME MODE SIZE: the header has 110 bytes, and zeros end the name at a multiple of 4.
cpio_header()
{
    printf 070701
    printf %08x 0 "$2" 0 0 1 0 "$3" 0 0 0 0 $((${#1} + 1)) 0
    printf %s "$1"
    head -c $((4 - (110 + ${#1}) % 4)) /dev/zero
}

# cpio_pack DIRECTORY: prints a "newc" archive. Debian 12's cpio would record the link counts of directories, which
# differ between file systems.
cpio_pack()
{
    local name type mode size

    tree_normalize "$1"
    find "$1" -mindepth 1 -printf '%P %y %m %s\n' | sort | while read -r name type mode size; do
        if [ "$type" = d ]; then
            cpio_header "$name" "040$mode" 0
        else
            cpio_header "$name" "0100$mode" "$size"
            cat "$1/$name"
            head -c $((-size & 3)) /dev/zero
        fi
    done
    cpio_header 'TRAILER!!!' 0 0
}

contained_packages()
{
    local file

    while read -r file; do
        [[ $file == "$base"/* || $file == "$kernel"/* ]] || die "$file is not from a pinned package."
        echo "/${file#"$cache"/trees/*/}"
    done <"$work/taken" | awk 'NR == FNR { taken[$0]; next } $2 in taken { print $1 }' - {"$base","$kernel"}/owners |
        sort -u
}

contents_make()
{
    local root=$1/root initrd=$work/initrd-$role release program

    say "Packing the $role's root file system."
    release=$(ls "$kernel/usr/lib/modules")
    echo "$base$uki_stub" >"$work/taken"
    root_add_files
    for program in $(rows "$parts/programs" "$role"); do
        program_install "$program" "$root/usr/sbin/${program##*/}"
    done
    root_add_modules
    root_add_device_firmware
    root_add_additions
    root_add_libraries
    tree_normalize "$root"

    mkdir -p "$initrd"/{dev,proc,sys,new,modules}
    program_install "$(rows "$parts/programs" init)" "$initrd/init"
    initrd_add_modules
    [ "$variant" != server ] || initrd_add_microcode
    quietly pinned mkfs.erofs -zlz4hc,4 -C65536 -T0 -U$root_uuid --all-root -x-1 "$initrd/root.erofs" "$root"
    cpio_pack "$initrd" >"$1/initrd"
    contained_packages >"$1/packages"
}

programs_inputs()
{
    local program

    for program in $(rows "$parts/programs" init "$role"); do
        [ -f "$programs/$program" ] || die "$programs/$program is missing. Run make in $programs."
        sha256 <"$programs/$program"
    done
}

# additions_inputs PATH=FILE...
additions_inputs()
{
    local addition

    for addition; do
        echo "${addition%%=*}"
        addition_mode "${addition#*=}"
        sha256 <"${addition#*=}"
    done
}

contents_inputs()
{
    echo "$role $variant ${base##*/} ${tools##*/} ${kernel##*/}"
    cat "$parts"/{common.sh,contents.sh,files,firmware,group,modules,passwd,programs,uefi_variables.sh} \
        "$top/appliance/ima-policy"
    programs_inputs
    additions_inputs "${additions[@]}"
}

# Prints a directory with `root`, `initrd` and `packages`.
contents_get()
{
    local hash

    hash=$(contents_inputs | sha256)
    cached contents "$hash" contents_make
}

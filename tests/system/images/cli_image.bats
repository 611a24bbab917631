#!/usr/bin/env bats
# A customer's sealed images, without a coordinator: what is made, what is found when anything of it was changed.

# shellcheck source=tests/system/images/cli_image.bash
. "$TOP_SRCDIR/tests/system/images/cli_image.bash"

seal() {
    t image seal raw --out image --kernel kernel --initrd initrd --append "console=ttyS0" --vcpu 2 --memory 512M \
        -o json "$@"
}

@test "a sealed image is encrypted, named by its digests, and verifies" {
    seal
    expect 0
    [ "$(json .vcpu_count)" = 2 ]
    [ "$(json .memory_size)" = $((512 * 1024 * 1024)) ]
    [ "$(json .command_line)" = "console=ttyS0" ]
    [ "$(json .image)" = "$(sha256sum <image/manifest | cut -d' ' -f1)" ]
    for blob in disk kernel initrd; do
        [ "$(sha256sum <"image/$(json ".$blob")" | cut -d' ' -f1)" = "$(json ".$blob")" ]
    done
    refute grep -rqa 'in the clear' image
    [ "$(stat -c %a image/vm.key)" = 600 ]
    [ "$(stat -c %s image/vm.key)" = 32 ]
    # Nothing else lies there.
    [ "$(find image -type f | wc -l)" = 6 ]
    [ "$(find . -name '*.new' | wc -l)" = 0 ]
    t image verify image -o json
    expect 0
    [ "$(json .verified)" = true ]
    t image inspect image
    expect 0
}

@test "the disk opens with the passphrase that is derived from the image's key" {
    seal
    expect 0
    disk=image/$(json .disk)
    # HKDF-SHA256 without salt, info "tccp-image-key", as hexadecimal text.
    openssl kdf -keylen 32 -kdfopt digest:SHA256 -kdfopt "hexkey:$(od -An -v -tx1 image/vm.key | tr -d ' \n')" \
        -kdfopt info:tccp-image-key HKDF | tr -d ':\n' | tr A-F a-f >passphrase
    qemu-img convert --object secret,id=key,file=passphrase --image-opts \
        "driver=qcow2,encrypt.key-secret=key,file.filename=$disk" -O raw opened
    cmp raw opened
}

@test "each image has a key of its own, and it may lie elsewhere" {
    seal --key-file mine.key
    expect 0
    [ ! -e image/vm.key ]
    [ "$(stat -c %a mine.key)" = 600 ]
    t image seal raw --out other --vcpu 1 --memory 64M
    expect 0
    refute cmp -s mine.key other/vm.key
}

@test "an image whose files or signature were changed is not trusted" {
    seal
    expect 0
    disk=image/$(json .disk)
    printf x | dd of="$disk" bs=1 seek=200000 conv=notrunc status=none
    t image verify image
    complains 3 "disk"
    seal --out again
    expect 0
    disk=$(json .disk) kernel=$(json .kernel) initrd=$(json .initrd)
    cp -r again longer
    printf x >>"longer/$disk"
    t image verify longer
    complains 3 "disk"
    cp -r again changed
    printf 'A kernel' >"changed/$kernel"
    t image verify changed
    complains 3 "kernel"
    cp -r again lacking
    rm "lacking/$initrd"
    t image verify lacking
    complains 4 "initrd"
    cp image/manifest.sig again/manifest.sig
    t image verify again
    complains 3 "signature"
    cp image/manifest again/manifest
    printf x >>again/manifest
    t image verify again
    complains 1 "manifest"
}

@test "an image of another customer or perimeter is not trusted" {
    seal
    expect 0
    t user new mallory --no-passphrase --out mallory.key
    t image verify image --public-key mallory.key.pub
    complains 3 "signature"
    t ete init --name other --no-passphrase other
    t ete show other -o name
    t image verify image --perimeter "$output"
    complains 3 "signature"
}

@test "what cannot be sealed leaves nothing behind" {
    t image seal nowhere --out image --vcpu 1 --memory 64M
    complains 4 "nowhere"
    t image seal raw --out image --vcpu 1 --memory 64M --kernel nowhere --key-file mine.key
    complains 4 "nowhere"
    t image seal raw --out missing/image --vcpu 1 --memory 64M
    complains 4 "missing"
    tools=/nonexistent t image seal raw --out image --vcpu 1 --memory 64M --key-file mine.key
    complains 4 "qemu-img"
    t image seal raw --out image --vcpu 1 --memory 64M --identity nowhere.key
    complains 4 "nowhere.key"
    t image seal raw --out image --vcpu 1 --memory 64M --key-file missing/key
    complains 4 "missing/key"
    [ ! -e image ]
    [ ! -e mine.key ]
    [ "$(find . -name '*.new' | wc -l)" = 0 ]
}

@test "a disk of another hypervisor is converted, and what is no disk is refused by name" {
    printf '\353\143' | dd of=raw conv=notrunc status=none
    printf '\125\252' | dd of=raw bs=1 seek=510 conv=notrunc status=none
    for format in qcow2 vmdk vhdx vdi vpc qed parallels; do
        qemu-img convert -f raw -O "$format" raw "disk.$format"
        t image seal "disk.$format" --out "$format" --vcpu 1 --memory 64M
        expect 0
        [[ $errors == *"converting"* && $errors != *"boot sector"* ]]
        [ "$(find "$format" -type f | wc -l)" = 4 ]
    done
    qemu-img create -q -f qcow2 -b raw -F raw over.qcow2
    t image seal over.qcow2 --out image --vcpu 1 --memory 64M
    complains 1 "dependent on another file"
    qemu-img create -q -f qed -b raw -F raw over.qed
    t image seal over.qed --out image --vcpu 1 --memory 64M
    complains 1 "dependent on another file"
    seq 1000 | head -c 1024 >text
    t image seal text --out image --vcpu 1 --memory 64M
    complains 1 "a text, not a disk"
    cp raw vmlinuz
    printf HdrS | dd of=vmlinuz bs=1 seek=514 conv=notrunc status=none
    t image seal vmlinuz --out image --vcpu 1 --memory 64M
    complains 1 "a kernel, not a disk"
    t image seal raw --out image --vcpu 1 --memory 64M --kernel initrd --initrd vmlinuz
    complains 64 "swapped"
    t image seal carol.key.pub --out image --vcpu 1 --memory 64M
    complains 1 "sectors"
    t image seal raw --out image --vcpu 1 --memory 64M --kernel kernel
    complains 64 "--initrd"
    t image seal raw --out image --vcpu 65 --memory 64M
    complains 64 "--vcpu"
    [ ! -e image ]
    # A disk that nothing starts from is sealed, and said to be one.
    truncate -s 1M empty
    t image seal empty --out image --vcpu 1 --memory 64M
    expect 0
    [[ $errors == *"no boot sector"* ]]
}

@test "memory is what a node would start, and is shown as it is typed" {
    t image seal raw --out image --vcpu 1 --memory 4M
    complains 64 "from 16M to 1T"
    t image seal raw --out image --vcpu 1 --memory 1536MB
    grep -qx 'MEMORY *1536M' <<<"$output"
}

@test "no room for a kernel is called that, and nothing is left" {
    ulimit -f 512
    t image seal raw --out image --vcpu 1 --memory 64M --kernel raw --initrd initrd
    complains 1 "is full"
    [ -z "$(find . -name 'image*')" ]
}

@test "who interrupts the sealing finds nothing left" {
    # A qemu-img that never ends: its first line says that it runs.
    mkdir tools
    printf '#!/bin/sh\n: >"%s/runs"\nexec sleep 60\n' "$folder" >tools/qemu-img
    chmod +x tools/qemu-img
    # A shell without job control has what it starts in the background ignore the signal.
    PATH=$folder/tools:$PATH env --default-signal=INT "$tccpctl" image seal raw --out image --vcpu 1 --memory 64M \
        -o json 2>errors &
    pid=$!
    until [ -e runs ]; do sleep 0.05; done
    kill -INT "$pid"
    code=0
    wait "$pid" || code=$?
    [ "$code" = 130 ]
    [[ $(jq -r .error.message errors) == interrupted* ]]
    [ ! -e image ]
    [ "$(find . -name '*.new' | wc -l)" = 0 ]
}

@test "the next command removes the directory of a killed one, but not of one that runs" {
    mkdir tools image.mine.new image.7.new
    # A running client of 0.4 has such a directory, and no lock on it.
    mkdir -m 700 image.8.new
    # This qemu-img keeps the first command busy until the test kills both.
    printf '#!/bin/sh\necho $$ >"%s/runs"\nexec sleep 60\n' "$folder" >tools/qemu-img
    chmod +x tools/qemu-img
    chmod 1700 image.mine.new
    chmod 1755 image.7.new
    PATH=$folder/tools:$PATH "$tccpctl" image seal raw --out image --vcpu 1 --memory 64M 2>errors 3>&- &
    pid=$!
    timeout 60 sh -c 'until [ -s runs ]; do sleep 0.05; done'
    seal
    expect 0
    [ -d "image.$pid.new" ]
    rm -r image
    kill -KILL "$pid" "$(<runs)"
    code=0
    wait "$pid" || code=$?
    [ "$code" = 137 ]
    seal
    expect 0
    [ "$(echo image.*)" = 'image.7.new image.8.new image.mine.new' ]
    [ ! -k image ]
}

@test "what is there already is not written over" {
    seal
    expect 0
    before=$(sha256sum image/*)
    seal
    complains_json=$(jq -r .error.message errors)
    expect 1
    [[ $complains_json == *"image exists already"* ]]
    t image seal raw --out other --vcpu 1 --memory 64M --key-file image/vm.key
    complains 1 "exists already"
    [ "$(sha256sum image/*)" = "$before" ]
    [ ! -e other ]
}

@test "wrong usage of image verbs is said" {
    t image seal raw --out image --vcpu 1
    complains 64 "--memory"
    t image seal raw --out image --vcpu 0 --memory 64M
    complains 64 "--vcpu"
    t image seal raw --out image --vcpu 1 --memory 100K
    complains 64 "--memory"
    t image seal raw --out image --vcpu 1 --memory 64M --append x
    complains 64 "--kernel"
    t image verify nowhere
    complains 4 "nowhere"
    mkdir empty
    t image inspect empty
    complains 4 "manifest"
}

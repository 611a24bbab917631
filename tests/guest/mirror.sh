# A mirror of published images, for machines without the Internet. Sourced by bash.
# shellcheck shell=bash

# mirror_make DIRECTORY DISK: publishes the disk there as debian-12.
mirror_make()
{
    local release=$1/bookworm/latest name=debian-12-genericcloud-amd64.qcow2

    install -D -m 644 "$2" "$release/$name" && env -C "$release" sha512sum $name >"$release/SHA512SUMS"
}

#!/usr/bin/env bats
# Fixed sequences of operations, after which every disk must hold what the model says. See the program "run".
# shellcheck disable=SC2154  # sequences.bash sets the variable

load sequences

@test "a seed gives the same sequence everywhere" {
    [ "$("$sequence" --show {1..200} | sed 's/.*run //' | cksum)" = "460026911 79141" ]
}

@test "shared disks keep their data through kills" {
    "$sequence" shared 'launch v n1; add v d; write d 0 1; snapshot v s; write v 1 2; write d 0 3;
        interrupt migrate v 100 qemu n2; policy v; suspend v; kill member; write v 2 4; kill host n1; drain n2; detach d'
}

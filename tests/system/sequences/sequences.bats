#!/usr/bin/env bats
# Fixed sequences of operations, after which every disk must hold what the model says. See the program "run".
# shellcheck disable=SC2154  # sequences.bash sets the variable

load sequences

@test "a seed gives the same sequence everywhere" {
    [ "$("$sequence" --show {1..200} | sed 's/.*run //' | cksum)" = "1312469086 81916" ]
}

@test "shared disks keep their data through kills" {
    "$sequence" shared 'launch v n1; share v admin; add v d; write d 0 1; snapshot v s; upload v e; write v 1 2;
        write d 0 3; interrupt migrate v 100 qemu n2; policy v; suspend v; kill member; write v 2 4; kill host n1;
        drain n2; repair v; upload v f; label v l; detach d'
}

@test "disks in a Ceph pool keep their data through kills and a recovery" {
    only_with_all
    "$sequence" pool 'launch v n1; share v admin; add v d; write d 0 1; backup b; snapshot v s; upload v e; write v 1 2;
        write d 0 3; interrupt migrate v 100 qemu n2; suspend v; kill member; write v 2 4; kill host n1; upload v f;
        drain n2; lose; recover b; write v 3 5; import f w; detach d'
}

@test "each administrator restores every listed backup after damage, losses, wrong dates and a rekey" {
    only_with_all
    "$sequence" local 'launch v n1; add v d; write d 0 1; upload v e; write v 1 2; share v admin; damage v; vanish v;
        write d 1 3; redirect v; upload v f; write v 2 4; revert v f; date v 6; share v none; rekey v; write v 3 5;
        share v admin; upload v g'
}

@test "a recovery that forgets a rekey loses no data" {
    only_with_all
    "$sequence" closed 'launch v n1; add v d; write d 0 1; upload v e; share v admin; backup b; rekey v; write v 3 5;
        snapshot v s; write v 0 7; snapshot v t; write d 1 6; upload v g; lose; recover b'
}

@test "a VM that the backup lacks gets its own disks back, and a drain overwrites nothing" {
    "$sequence" local 'backup b; launch v n2; write v 0 1; add v d; write d 1 2; snapshot v s; write v 0 3; export v e;
        stop v; lose; recover b; launch w n2; write w 0 4; write v 1 5; drain n2; detach d; attach w d; import e x;
        delete x'
}

@test "closed nodes give back disks that have moved, were deleted, or belong to a lost epoch" {
    "$sequence" closed 'launch v n1; write v 0 1; add v d; write d 0 2; share v admin; backup b; upload v e;
        migrate v; write v 1 3; write d 1 4; share v power; stop v; upload v f; lose; recover b; detach d; remove d;
        rotate; repair v; launch w n1; write w 0 5; write v 2 6; lose; recover b'
}

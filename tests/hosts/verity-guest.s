# The guest of verity.bats: a boot sector that reads its disk of 1 MiB again and again. Each time it has read all of
# it, it writes a line to the serial port.
        .code16
        xor     %ax, %ax
        mov     %ax, %ds
        sti
        cld
again:  movw    $0, sector
next:   movw    $64, count
        mov     $packet, %si
        mov     $0x4200, %ax
        mov     $0x80, %dl
        int     $0x13
        jc      again
        hlt                             # The host needs some time too.
        addw    $64, sector
        cmpw    $2048, sector
        jne     next
        mov     $line, %si
        mov     $packet - line, %cx
        mov     $0x3f8, %dx
        rep outsb
        jmp     again

line:   .ascii  "read all\n"
packet: .word   16
count:  .word   0
        .word   0, 0x1000               # The buffer's offset and segment.
sector: .quad   0
        .org    510
        .word   0xaa55

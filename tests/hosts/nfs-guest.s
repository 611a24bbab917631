# The guest of nfs.bats: a boot sector, so that there is next to no memory to move and the cut-over is quick. Each round it
# writes itself, with the round's number, to sector 1 and to a new cluster, which makes the disk's file longer. A moment
# later it reads both. At its start it tells which round sector 1 has. The BIOS asks for no write cache, so QEMU flushes
# each write.
        .code16
        .set    SELF, 0x7c00
        .set    READ, 0x8000
        .set    PACKET, 0x9000          # of the BIOS's disk service

        xor     %ax, %ax
        mov     %ax, %ds
        mov     %ax, %es
        xor     %ebp, %ebp              # the new cluster's first sector
        sti
        cld
        mov     $0x4200, %ax
        mov     $READ, %ebx
        mov     $1, %ecx
        call    disk
        mov     $READ - SELF + last_digit - 4, %si
        mov     $found, %di
        mov     $5, %cx
        rep movsb
round:  add     $128, %ebp
        mov     $last_digit + 1, %bx
carry:  dec     %bx
        incb    (%bx)
        cmpb    $'9', (%bx)
        jbe     counted
        movb    $'0', (%bx)
        jmp     carry
counted:
        mov     $1, %ecx
        call    write
        mov     %ebp, %ecx
        call    write
        .rept   5
        hlt                             # until the timer ticks, every 55 ms
        .endr
        mov     $1, %ecx
        call    check
        mov     %ebp, %ecx
        call    check
        jmp     round

# Sector %ecx.
write:  mov     $0x4300, %ax
        mov     $SELF, %ebx
disk:   mov     $PACKET, %si
        movl    $0x10010, (%si)
        mov     %ebx, 4(%si)
        mov     %ecx, 8(%si)
        movl    $0, 12(%si)
        mov     $0x80, %dl
        int     $0x13
        jc      wrong
        ret

check:  mov     $0x4200, %ax
        mov     $READ, %ebx
        call    disk
        mov     $SELF, %si
        mov     $READ, %di
        mov     $512, %cx
        repe cmpsb
        jne     wrong
        ret

wrong:  movb    $'1', faults
        hlt
        jmp     wrong

        .ascii  "guest: round 1000"
last_digit:
        .ascii  "0, wrong blocks: "
faults: .ascii  "0, found: "
found:  .ascii  "-----"
        .org    510
        .word   0xaa55

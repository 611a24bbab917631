# The guest of ephemeral.bats: a boot sector that counts its boots on its disk. At each boot it writes the new number to
# sixteen places, and then reads them again and again. It prints "read N" after each pass, or "wrong" and halts.
        .code16
        .set    buffer, 0x8000
        .set    step, 64                # sectors
        .set    first, 128
        .set    end, first + 16 * step
        xor     %ax, %ax
        mov     %ax, %ds
        sti
        cld
        mov     $0x4200, %ax
        call    access
        incb    buffer
        mov     buffer, %al
        mov     %al, boots
        add     %al, digit
write:  mov     $0x4300, %ax
        call    access
        addw    $step, sector
        cmpw    $end, sector
        jne     write
again:  movw    $first, sector
read:   mov     $0x4200, %ax
        call    access
        mov     boots, %al
        cmp     buffer, %al
        jne     failed
        addw    $step, sector
        cmpw    $end, sector
        jne     read
        mov     $good, %si
        mov     $bad - good, %cx
        call    print
        .rept   pause                   # The test sets this number of timer ticks, of which a second has 18.
        hlt
        .endr
        jmp     again
failed: mov     $bad, %si
        mov     $boots - bad, %cx
        call    print
halt:   hlt
        jmp     halt

access: mov     $packet, %si
        mov     $0x80, %dl
        int     $0x13
        jc      failed
        ret
print:  mov     $0x3f8, %dx
        rep outsb
        ret

good:   .ascii  "read "
digit:  .ascii  "0\n"
bad:    .ascii  "wrong\n"
boots:  .byte   0
packet: .word   16, step, buffer, 0
sector: .quad   first
        .org    510
        .word   0xaa55

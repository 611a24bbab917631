# The guests of small_guest.bash. The linker sets "behavior" to one of the global labels.
        .code16
        .globl  idle, busy, counter, writer, filler, sender, booter
        .set    pit_channel_0, 0x40
        .set    pit_channel_1, 0x41
        .set    pit_command, 0x43
        .set    pit_ticks_per_ms, 1193
        .set    serial_port, 0x3f8
        .set    page_size, 4096
        .set    boot_count, 0x8000
        xor     %ax, %ax
        mov     %ax, %ds
        sti
        jmp     behavior

idle:   cli
        hlt
        jmp     idle

busy:   jmp     busy

# It counts the timer's interrupts, in the text that perimeter_guest_count looks for.
counter:
        hlt
        call    count
        jmp     counter

count:  mov     $last_digit, %bx
carry:  cmpb    $'9', (%bx)
        jne     raise
        movb    $'0', (%bx)
        dec     %bx
        jmp     carry
raise:  incb    (%bx)
        ret

# It uses most of its 96 MiB, so that a migration takes a while, and then becomes a writer. QEMU sends the whole of a
# page unless all its bytes are zero.
filler: cli
        lgdt    descriptors
        mov     %cr0, %eax
        inc     %ax                     # Only protected mode can give a segment the size of 4 GiB.
        mov     %eax, %cr0
        mov     $flat - descriptors, %bx
        mov     %bx, %fs
        dec     %ax
        mov     %eax, %cr0
        mov     $1 << 20, %ebx
fill:   movb    $1, %fs:(%ebx)
        add     $page_size, %ebx
        cmp     $80 << 20, %ebx
        jne     fill
        sti

# Like the demo guest, it counts about five times a second in its memory, on its disk and on its console. Unlike that
# guest, it begins at zero after each boot.
writer: .rept   4
        hlt
        .endr
        call    count
        mov     $0x4300, %ax            # The BIOS writes to the first disk.
        mov     $0x80, %dl
        mov     $packet, %si
        int     $0x13
        mov     $text, %si
        mov     $text_end - text, %cx
        mov     $serial_port, %dx
        rep outsb
        jmp     writer

# Channel 0 wakes it every 30 ms. Channel 1 times its bursts, which take 5.3 ms and 14.7 ms in turn.
sender: mov     $0x34, %al              # Channel 0 is periodic.
        out     %al, $pit_command
        mov     $30 * pit_ticks_per_ms, %ax
        out     %al, $pit_channel_0
        mov     %ah, %al
        out     %al, $pit_channel_0
        mov     $53 * pit_ticks_per_ms / 10, %bx
        mov     $147 * pit_ticks_per_ms / 10, %cx
burst:  hlt
        xchg    %bx, %cx
        mov     $0x70, %al              # Channel 1 counts down once.
        out     %al, $pit_command
        mov     %bl, %al
        out     %al, $pit_channel_1
        mov     %bh, %al
        out     %al, $pit_channel_1
poll:   mov     $0xe4, %al              # The top bit of its status is set when it has run out.
        out     %al, $pit_command
        in      $pit_channel_1, %al
        test    $0x80, %al
        jz      poll
        jmp     burst

# It counts its boots on its disk, prints the count, and powers itself off at the third.
booter: mov     $0x4200, %ax            # The BIOS reads from the first disk.
        mov     $0x80, %dl
        mov     $boot_packet, %si
        int     $0x13
        incb    boot_count
        mov     $0x4300, %ax
        int     $0x13
        mov     boot_count, %al
        add     %al, last_digit
        mov     $text, %si
        mov     $text_end - text, %cx
        mov     $serial_port, %dx
        rep outsb
        cmp     $3, %al
        jne     idle
        mov     $0x5307, %ax            # APM turns all devices off.
        mov     $1, %bx
        mov     $3, %cx
        int     $0x15
        jmp     idle

# The processor ignores the first descriptor, so it holds the table's limit and address.
descriptors:
        .word   15, descriptors, 0, 0
flat:   .quad   0x008f93000000ffff
# One sector, which begins with the text, goes behind the boot sector.
packet: .word   16, 1, text, 0
        .quad   1
boot_packet:
        .word   16, 1, boot_count, 0
        .quad   1
text:   .ascii  "count 00000"
last_digit:
        .ascii  "0\n"
text_end:
        .org    510
        .word   0xaa55

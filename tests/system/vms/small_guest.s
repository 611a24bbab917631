# The guests of small_guest.bash. The linker sets "behavior" to one of the global labels.
        .code16
        .globl  idle, busy, counter, sender
        .set    pit_channel_0, 0x40
        .set    pit_channel_1, 0x41
        .set    pit_command, 0x43
        .set    pit_ticks_per_ms, 1193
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
        mov     $last_digit, %bx
carry:  cmpb    $'9', (%bx)
        jne     raise
        movb    $'0', (%bx)
        dec     %bx
        jmp     carry
raise:  incb    (%bx)
        jmp     counter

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

        .ascii  "count 00000"
last_digit:
        .asciz  "0"
        .org    510
        .word   0xaa55

/* Embeds the program that is built from sandbox_init/, so that the daemon needs no second file. */
extern const char init_program[];

__asm__(".global init_program, init_program_end; .hidden init_program, init_program_end");
__asm__(".pushsection .rodata; init_program: .incbin \"" INIT_PROGRAM "\"; init_program_end: .popsection");

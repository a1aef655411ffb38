#include "textflag.h"

// COMBINE stores the result of OP for the CX bytes at SI and DX in DI. The register operand comes from DX, because that
// is the operand that VPANDN negates.
#define COMBINE(OP) \
	XORQ    AX, AX                \
next:                             \
	VMOVDQU (DX)(AX*1), Y0        \
	VMOVDQU 32(DX)(AX*1), Y1      \
	OP      (SI)(AX*1), Y0, Y0    \
	OP      32(SI)(AX*1), Y1, Y1  \
	VMOVDQU Y0, (DI)(AX*1)        \
	VMOVDQU Y1, 32(DI)(AX*1)      \
	ADDQ    $64, AX               \
	CMPQ    AX, CX                \
	JLT     next                  \
	VZEROUPPER

// func andAVX2(dst, a, b *byte, n int)
TEXT ·andAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPAND)
	RET

// func orAVX2(dst, a, b *byte, n int)
TEXT ·orAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPOR)
	RET

// func andNotAVX2(dst, a, b *byte, n int)
TEXT ·andNotAVX2(SB), NOSPLIT, $0-32
	MOVQ dst+0(FP), DI
	MOVQ a+8(FP), SI
	MOVQ b+16(FP), DX
	MOVQ n+24(FP), CX
	COMBINE(VPANDN)
	RET

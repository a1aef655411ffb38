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

// nibbleCounts holds the number of set bits in each value from 0 to 15.
DATA  nibbleCounts<>+0(SB)/8, $0x0302020102010100
DATA  nibbleCounts<>+8(SB)/8, $0x0403030203020201
GLOBL nibbleCounts<>(SB), RODATA|NOPTR, $16

// COUNT adds the number of set bits in V to the four 64-bit totals in Y10. It looks up both halves of each byte in the
// table in Y14. Y13 must have 15 in each byte, and Y12 must be zero.
#define COUNT(V) \
	VPSRLW  $4, V, Y11    \
	VPAND   Y13, V, V     \
	VPAND   Y13, Y11, Y11 \
	VPSHUFB V, Y14, V     \
	VPSHUFB Y11, Y14, Y11 \
	VPADDB  Y11, V, V     \
	VPSADBW Y12, V, V     \
	VPADDQ  V, Y10, Y10

// ADD is a carry-save adder. It adds the bits of A and B to those of SUM, and leaves the carries in A.
#define ADD(SUM, A, B) \
	VPXOR A, B, Y11     \
	VPAND A, B, A       \
	VPAND Y11, SUM, B   \
	VPXOR Y11, SUM, SUM \
	VPOR  B, A, A

// ADDn adds the n vectors at offset AT to a binary counter for each bit position, whose digits are in Y6 to Y9. It
// leaves the carries of weight n in A, and overwrites its other registers.
#define ADD2(AT, A, B) \
	VMOVDQU (AT)(SI), A    \
	VMOVDQU (AT+32)(SI), B \
	ADD(Y6, A, B)

#define ADD4(AT, A, B, C) ADD2(AT, A, B); ADD2(AT+64, B, C); ADD(Y7, A, B)
#define ADD8(AT, A, B, C, D) ADD4(AT, A, B, C); ADD4(AT+128, B, C, D); ADD(Y8, A, B)
#define ADD16(AT, A, B, C, D, E) ADD8(AT, A, B, C, D); ADD8(AT+256, B, C, D, E); ADD(Y9, A, B)

// This is the Harley-Seal method, which counts the bits of only one vector in sixteen. See Muła, Kurz and Lemire,
// "Faster Population Counts Using AVX2 Instructions" (2018).
//
// func countAVX2(s *byte, n int) int
TEXT ·countAVX2(SB), NOSPLIT, $0-24
	MOVQ s+0(FP), SI
	MOVQ n+8(FP), CX
	ADDQ SI, CX

	VBROADCASTI128 nibbleCounts<>(SB), Y14
	MOVL           $15, AX
	VMOVD          AX, X13
	VPBROADCASTB   X13, Y13
	VPXOR          Y12, Y12, Y12
	VPXOR          Y10, Y10, Y10
	VPXOR          Y9, Y9, Y9
	VPXOR          Y8, Y8, Y8
	VPXOR          Y7, Y7, Y7
	VPXOR          Y6, Y6, Y6

next:
	ADD16(0, Y0, Y1, Y2, Y3, Y4)
	COUNT(Y0)
	ADDQ $512, SI
	CMPQ SI, CX
	JCS  next

	// Each remaining digit has half the weight of the previous one.
	VPADDQ Y10, Y10, Y10
	COUNT(Y9)
	VPADDQ Y10, Y10, Y10
	COUNT(Y8)
	VPADDQ Y10, Y10, Y10
	COUNT(Y7)
	VPADDQ Y10, Y10, Y10
	COUNT(Y6)

	VEXTRACTI128 $1, Y10, X0
	VPADDQ       X0, X10, X0
	VPSRLDQ      $8, X0, X1
	VPADDQ       X1, X0, X0
	VMOVQ        X0, AX
	VZEROUPPER
	MOVQ         AX, ret+16(FP)
	RET

// func spanAVX2(s *byte, n int, b byte) int
TEXT ·spanAVX2(SB), NOSPLIT, $0-32
	MOVQ         s+0(FP), SI
	MOVQ         n+8(FP), CX
	MOVBLZX      b+16(FP), AX
	VMOVD        AX, X2
	VPBROADCASTB X2, Y2
	XORQ         AX, AX

next:
	VPXOR  (SI)(AX*1), Y2, Y0
	VPXOR  32(SI)(AX*1), Y2, Y1
	VPOR   Y1, Y0, Y0
	VPTEST Y0, Y0
	JNE    done
	ADDQ   $64, AX
	CMPQ   AX, CX
	JLT    next

done:
	VZEROUPPER
	MOVQ AX, ret+24(FP)
	RET

#include "textflag.h"

// KERNEL is the body of a kernel. LOAD widens WIDTH bytes to a register, TERM adds the terms of two registers to a
// third, and TOTAL leaves the sum of the lanes of Y0 and Y1 in X0 as a float64.
#define KERNEL(LOAD, WIDTH, TERM, TOTAL) \
	MOVQ   x+0(FP), SI    \
	MOVQ   y+8(FP), DI    \
	MOVQ   n+16(FP), CX   \
	VPXOR  Y0, Y0, Y0     \
	VPXOR  Y1, Y1, Y1     \
next:                     \
	LOAD(0(SI), Y2)       \
	LOAD(0(DI), Y3)       \
	LOAD(WIDTH(SI), Y4)   \
	LOAD(WIDTH(DI), Y5)   \
	TERM(Y2, Y3, Y0)      \
	TERM(Y4, Y5, Y1)      \
	ADDQ   $(2*WIDTH), SI \
	ADDQ   $(2*WIDTH), DI \
	SUBQ   $(2*WIDTH), CX \
	JGT    next           \
	TOTAL                 \
	VMOVSD X0, ret+24(FP) \
	VZEROUPPER            \
	RET

#define LOAD_FLOAT(from, to)    VMOVUPS from, to
#define LOAD_FLOAT16(from, to)  VCVTPH2PS from, to
#define LOAD_BFLOAT16(from, to) VPMOVZXWD from, to; VPSLLD $16, to, to
#define LOAD_INT8(from, to)     VPMOVSXBW from, to
#define LOAD_UINT8(from, to)    VPMOVZXBW from, to

#define PRODUCT_PS(a, b, sum)  VFMADD231PS a, b, sum
#define PRODUCT_PD(a, b, sum)  VFMADD231PD a, b, sum
#define PRODUCT_INT(a, b, sum) VPMADDWD a, b, b; VPADDD b, sum, sum

#define SQUARE_PS(a, b, sum)  VSUBPS a, b, b; PRODUCT_PS(b, b, sum)
#define SQUARE_PD(a, b, sum)  VSUBPD a, b, b; PRODUCT_PD(b, b, sum)
#define SQUARE_INT(a, b, sum) VPSUBW a, b, b; PRODUCT_INT(b, b, sum)

#define TOTAL_PS \
	VADDPS       Y1, Y0, Y0 \
	VEXTRACTF128 $1, Y0, X1 \
	VADDPS       X1, X0, X0 \
	VHADDPS      X0, X0, X0 \
	VHADDPS      X0, X0, X0 \
	VCVTSS2SD    X0, X0, X0

#define TOTAL_PD \
	VADDPD       Y1, Y0, Y0 \
	VEXTRACTF128 $1, Y0, X1 \
	VADDPD       X1, X0, X0 \
	VHADDPD      X0, X0, X0

// The lanes are converted first, because their sum can exceed an int32.
#define TOTAL_INT \
	VPADDD       Y1, Y0, Y0 \
	VEXTRACTI128 $1, Y0, X1 \
	VCVTDQ2PD    X0, Y0     \
	VCVTDQ2PD    X1, Y1     \
	TOTAL_PD

TEXT ·productsFloat32(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT, 32, PRODUCT_PS, TOTAL_PS)

TEXT ·squaresFloat32(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT, 32, SQUARE_PS, TOTAL_PS)

TEXT ·productsFloat64(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT, 32, PRODUCT_PD, TOTAL_PD)

TEXT ·squaresFloat64(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT, 32, SQUARE_PD, TOTAL_PD)

TEXT ·productsFloat16(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT16, 16, PRODUCT_PS, TOTAL_PS)

TEXT ·squaresFloat16(SB), NOSPLIT, $0-32
	KERNEL(LOAD_FLOAT16, 16, SQUARE_PS, TOTAL_PS)

TEXT ·productsBFloat16(SB), NOSPLIT, $0-32
	KERNEL(LOAD_BFLOAT16, 16, PRODUCT_PS, TOTAL_PS)

TEXT ·squaresBFloat16(SB), NOSPLIT, $0-32
	KERNEL(LOAD_BFLOAT16, 16, SQUARE_PS, TOTAL_PS)

TEXT ·productsInt8(SB), NOSPLIT, $0-32
	KERNEL(LOAD_INT8, 16, PRODUCT_INT, TOTAL_INT)

TEXT ·squaresInt8(SB), NOSPLIT, $0-32
	KERNEL(LOAD_INT8, 16, SQUARE_INT, TOTAL_INT)

TEXT ·productsUint8(SB), NOSPLIT, $0-32
	KERNEL(LOAD_UINT8, 16, PRODUCT_INT, TOTAL_INT)

TEXT ·squaresUint8(SB), NOSPLIT, $0-32
	KERNEL(LOAD_UINT8, 16, SQUARE_INT, TOTAL_INT)

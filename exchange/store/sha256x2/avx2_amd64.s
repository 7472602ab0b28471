//go:build !purego

#include "textflag.h"

// SHA-256 (FIPS 180-4) with AVX2, for two states and one message. avx2_amd64.go describes
// the types.

// SIGMA leaves σ0 or σ1 of the words in Y0 in out: they are rotated by r1 and r2, and shifted by s.
#define SIGMA(r1, r2, s, out) \
	VPSRLD $s, Y0, out;       \
	VPSRLD $r1, Y0, Y3;       \
	VPXOR  Y3, out, out;      \
	VPSLLD $(32-r1), Y0, Y3;  \
	VPXOR  Y3, out, out;      \
	VPSRLD $r2, Y0, Y3;       \
	VPXOR  Y3, out, out;      \
	VPSLLD $(32-r2), Y0, Y3;  \
	VPXOR  Y3, out, out

// READ reads four words of a block into the lower half of y, and those of the fourth block after it
// into the upper half.
#define READ(block, x, y) \
	VMOVDQU     (block*64)(SI), x;            \
	VINSERTI128 $1, (block*64+256)(SI), y, y; \
	VPSHUFB     Y8, y, y

// func schedule(w *schedules, blocks *batch)
TEXT ·schedule(SB), NOSPLIT, $0-16
	MOVQ           w+0(FP), DI
	MOVQ           blocks+8(FP), SI
	MOVQ           DI, BX
	MOVQ           $4, CX
	VBROADCASTI128 ·byteSwap(SB), Y8

transpose: // four words of each block become four rows
	READ(0, X0, Y0)
	READ(1, X1, Y1)
	READ(2, X2, Y2)
	READ(3, X3, Y3)
	VPUNPCKLDQ  Y1, Y0, Y4
	VPUNPCKHDQ  Y1, Y0, Y5
	VPUNPCKLDQ  Y3, Y2, Y6
	VPUNPCKHDQ  Y3, Y2, Y7
	VPUNPCKLQDQ Y6, Y4, Y0
	VPUNPCKHQDQ Y6, Y4, Y1
	VPUNPCKLQDQ Y7, Y5, Y2
	VPUNPCKHQDQ Y7, Y5, Y3
	VMOVDQU     Y0, (0*32)(BX)
	VMOVDQU     Y1, (1*32)(BX)
	VMOVDQU     Y2, (2*32)(BX)
	VMOVDQU     Y3, (3*32)(BX)
	ADDQ        $16, SI
	ADDQ        $(4*32), BX
	DECQ        CX
	JNZ         transpose

	MOVQ DI, SI
	MOVQ $48, CX

word: // SI points 16 rows before the new one
	VMOVDQU (1*32)(SI), Y0
	SIGMA(7, 18, 3, Y1)
	VMOVDQU (14*32)(SI), Y0
	SIGMA(17, 19, 10, Y2)
	VPADDD  (SI), Y1, Y1
	VPADDD  (9*32)(SI), Y1, Y1
	VPADDD  Y2, Y1, Y1
	VMOVDQU Y1, (16*32)(SI)
	ADDQ    $32, SI
	DECQ    CX
	JNZ     word

	LEAQ ·roundConstants(SB), AX

constant:
	VPBROADCASTD (AX)(CX*4), Y0
	VPADDD       (DI), Y0, Y0
	VMOVDQU      Y0, (DI)
	ADDQ         $32, DI
	INCQ         CX
	CMPQ         CX, $64
	JNE          constant

	VZEROUPPER
	RET

// Each round makes a new e and a new a, and the other words are older values of these two:
//
//	e[t+1] = Σ1(e[t]) + Ch(e[t], e[t-1], e[t-2])  + a[t-3] + e[t-3] + K[t] + W[t]
//	a[t+1] = Σ0(a[t]) + Maj(a[t], a[t-1], a[t-2]) + e[t+1] - a[t-3]
//
// If a runs two rounds behind e, both formulas take their terms from the same four vectors, and one
// step computes both: e in the lower half and a in the upper one. A block then has 66 steps.
//
//	Y0 to Y3   the last four values of e and a
//	Y4 to Y7   scratch
//	Y8 to Y10  the three rotations of Σ1 and of Σ0
//	Y11        all bits set in the lower half
//	Y12        1 in the words of the lower half, -1 in the others

// STEP replaces the oldest values, x3, by the next ones. x0 has the newest. SI points at K+W of
// some step, and this one is n steps later.
#define STEP(n, x0, x1, x2, x3) \
	VPBROADCASTD (n*32)(SI), X4; \ // K+W, and 0 for a
	VPSIGND      Y12, x3, x3;    \
	VPADDD       Y4, x3, x3;     \
	VPERM2I128   $1, x1, x1, Y4; \ // a for e, and e for a
	VPADDD       Y4, x3, x3;     \
	VPXOR        x1, x2, Y4;     \ // Ch is x0&(x1^x2) ^ x2, and Maj is x0&(x1^x2) ^ x1&x2
	VPOR         Y11, x1, Y5;    \
	VPAND        x2, Y5, Y5;     \
	VPSRLVQ      Y8, x0, Y6;     \
	VPSRLVQ      Y9, x0, Y7;     \
	VPAND        x0, Y4, Y4;     \
	VPXOR        Y5, Y4, Y4;     \
	VPSRLVQ      Y10, x0, Y5;    \
	VPXOR        Y7, Y6, Y6;     \
	VPADDD       Y4, x3, x3;     \
	VPXOR        Y5, Y6, Y6;     \
	VPADDD       Y6, x3, x3;     \
	VPSHUFD      $0xa0, x3, x3     // each word twice again

// SUM adds x, and SUMUPPER the upper half of y, to the row of the states at offset off.
#define SUM(off, x) \
	VPADDD  off(DI), x, X4; \
	VMOVDQU X4, off(DI)

#define SUMUPPER(off, y) \
	VEXTRACTI128 $1, y, X4; \
	SUM(off, X4)

// func rounds(s *twoStates, w *schedules)
TEXT ·rounds(SB), NOSPLIT, $0-16
	MOVQ     s+0(FP), DI
	MOVQ     w+8(FP), BX
	MOVQ     $8, DX
	VMOVDQU  rotations<>+0(SB), Y8
	VMOVDQU  rotations<>+32(SB), Y9
	VMOVDQU  rotations<>+64(SB), Y10
	VPCMPEQD X11, X11, X11
	VPCMPEQD Y12, Y12, Y12
	VPSUBD   Y11, Y12, Y12
	VPSUBD   Y11, Y12, Y12

block:
	MOVQ        BX, SI
	VMOVDQU     (4*16)(DI), X0         // e
	VINSERTI128 $1, (2*16)(DI), Y0, Y0 // c
	VMOVDQU     (5*16)(DI), X1         // f
	VINSERTI128 $1, (3*16)(DI), Y1, Y1 // d
	VMOVDQU     (6*16)(DI), X2         // g
	VMOVDQU     (7*16)(DI), X3         // h
	STEP(0, Y0, Y1, Y2, Y3)
	VINSERTI128 $1, (1*16)(DI), Y3, Y3 // b
	STEP(1, Y3, Y0, Y1, Y2)
	VINSERTI128 $1, (0*16)(DI), Y2, Y2 // a
	MOVQ        $15, CX

four:
	STEP(2, Y2, Y3, Y0, Y1)
	STEP(3, Y1, Y2, Y3, Y0)
	STEP(4, Y0, Y1, Y2, Y3)
	STEP(5, Y3, Y0, Y1, Y2)
	ADDQ $(4*32), SI
	DECQ CX
	JNZ  four

	STEP(2, Y2, Y3, Y0, Y1)
	STEP(3, Y1, Y2, Y3, Y0)
	SUM((4*16), X0)
	SUM((5*16), X1)
	SUM((6*16), X2)
	SUM((7*16), X3)

	// Only a has two rounds to go, and it needs no K+W.
	STEP(0, Y0, Y1, Y2, Y3)
	STEP(0, Y3, Y0, Y1, Y2)
	SUMUPPER((0*16), Y2)
	SUMUPPER((1*16), Y3)
	SUMUPPER((2*16), Y0)
	SUMUPPER((3*16), Y1)

	ADDQ $4, BX
	DECQ DX
	JNZ  block

	VZEROUPPER
	RET

#define ROTATION(off, e, a) \
	DATA rotations<>+(off+0)(SB)/8, $e;  \
	DATA rotations<>+(off+8)(SB)/8, $e;  \
	DATA rotations<>+(off+16)(SB)/8, $a; \
	DATA rotations<>+(off+24)(SB)/8, $a

ROTATION(0, 6, 2)
ROTATION(32, 11, 13)
ROTATION(64, 25, 22)
GLOBL rotations<>(SB), RODATA|NOPTR, $96

//go:build !purego

#include "textflag.h"

// SHA-256 (FIPS 180-4) with Intel's SHA extensions, for two states and one message.
//
//	X0        four words of the message plus their round constants
//	X1, X2    the first state, as ABEF and CDGH; X9 and X10 keep it during a block
//	X11, X12  the second state; X13 and X14 keep it
//	X3 to X6  the last sixteen words of the message schedule
//	X7        scratch
//	X8        the mask that swaps the bytes of each word

// LOAD reads the eight big-endian words at p into the order that SHA256RNDS2 wants.
#define LOAD(p, abef, cdgh) \
	MOVOU   (p), abef;         \
	MOVOU   16(p), cdgh;       \
	PSHUFB  X8, abef;          \
	PSHUFB  X8, cdgh;          \
	PSHUFD  $0xb1, abef, abef; \
	PSHUFD  $0x1b, cdgh, cdgh; \
	MOVO    abef, X7;          \
	PALIGNR $8, cdgh, abef;    \
	PBLENDW $0xf0, X7, cdgh

// STORE is the inverse of LOAD.
#define STORE(p, abef, cdgh) \
	PSHUFD  $0x1b, abef, abef; \
	PSHUFD  $0xb1, cdgh, cdgh; \
	MOVO    abef, X7;          \
	PBLENDW $0xf0, cdgh, abef; \
	PALIGNR $8, X7, cdgh;      \
	PSHUFB  X8, abef;          \
	PSHUFB  X8, cdgh;          \
	MOVOU   abef, (p);         \
	MOVOU   cdgh, 16(p)

// READ reads four words at offset off of the block.
#define READ(off, w) \
	MOVOU  off(SI), w; \
	PSHUFB X8, w

// EXTEND replaces the oldest four words of the schedule, w0, by the next four.
#define EXTEND(w0, w1, w2, w3) \
	SHA256MSG1 w1, w0;     \
	MOVO       w3, X7;     \
	PALIGNR    $4, w2, X7; \
	PADDD      X7, w0;     \
	SHA256MSG2 w3, w0

// ROUNDS does four rounds on both states, with the words w and the constants at offset off.
#define ROUNDS(off, w) \
	MOVOU       off(AX), X0;   \
	PADDD       w, X0;         \
	SHA256RNDS2 X0, X1, X2;    \
	SHA256RNDS2 X0, X11, X12;  \
	PSHUFD      $0x0e, X0, X0; \
	SHA256RNDS2 X0, X2, X1;    \
	SHA256RNDS2 X0, X12, X11

// func twiceWithSHA(a, b *State, blocks []byte)
TEXT ·twiceWithSHA(SB), NOSPLIT, $0-40
	MOVQ  a+0(FP), DI
	MOVQ  b+8(FP), BX
	MOVQ  blocks_base+16(FP), SI
	MOVQ  blocks_len+24(FP), DX
	SHRQ  $6, DX
	JZ    done
	LEAQ  ·roundConstants(SB), AX
	MOVOU ·byteSwap(SB), X8
	LOAD(DI, X1, X2)
	LOAD(BX, X11, X12)

block:
	MOVO X1, X9
	MOVO X2, X10
	MOVO X11, X13
	MOVO X12, X14

	READ(0, X3)
	READ(16, X4)
	READ(32, X5)
	READ(48, X6)
	ROUNDS(0, X3)
	EXTEND(X3, X4, X5, X6)
	ROUNDS(16, X4)
	EXTEND(X4, X5, X6, X3)
	ROUNDS(32, X5)
	EXTEND(X5, X6, X3, X4)
	ROUNDS(48, X6)
	EXTEND(X6, X3, X4, X5)
	ROUNDS(64, X3)
	EXTEND(X3, X4, X5, X6)
	ROUNDS(80, X4)
	EXTEND(X4, X5, X6, X3)
	ROUNDS(96, X5)
	EXTEND(X5, X6, X3, X4)
	ROUNDS(112, X6)
	EXTEND(X6, X3, X4, X5)
	ROUNDS(128, X3)
	EXTEND(X3, X4, X5, X6)
	ROUNDS(144, X4)
	EXTEND(X4, X5, X6, X3)
	ROUNDS(160, X5)
	EXTEND(X5, X6, X3, X4)
	ROUNDS(176, X6)
	EXTEND(X6, X3, X4, X5)
	ROUNDS(192, X3)
	ROUNDS(208, X4)
	ROUNDS(224, X5)
	ROUNDS(240, X6)

	PADDD X9, X1
	PADDD X10, X2
	PADDD X13, X11
	PADDD X14, X12
	ADDQ  $64, SI
	DECQ  DX
	JNZ   block

	STORE(DI, X1, X2)
	STORE(BX, X11, X12)

done:
	RET

DATA ·byteSwap+0(SB)/8, $0x0405060700010203
DATA ·byteSwap+8(SB)/8, $0x0c0d0e0f08090a0b
GLOBL ·byteSwap(SB), RODATA|NOPTR, $16

// The 64 round constants, two in a line, the earlier one in the lower half.
DATA ·roundConstants+0(SB)/8, $0x71374491428a2f98
DATA ·roundConstants+8(SB)/8, $0xe9b5dba5b5c0fbcf
DATA ·roundConstants+16(SB)/8, $0x59f111f13956c25b
DATA ·roundConstants+24(SB)/8, $0xab1c5ed5923f82a4
DATA ·roundConstants+32(SB)/8, $0x12835b01d807aa98
DATA ·roundConstants+40(SB)/8, $0x550c7dc3243185be
DATA ·roundConstants+48(SB)/8, $0x80deb1fe72be5d74
DATA ·roundConstants+56(SB)/8, $0xc19bf1749bdc06a7
DATA ·roundConstants+64(SB)/8, $0xefbe4786e49b69c1
DATA ·roundConstants+72(SB)/8, $0x240ca1cc0fc19dc6
DATA ·roundConstants+80(SB)/8, $0x4a7484aa2de92c6f
DATA ·roundConstants+88(SB)/8, $0x76f988da5cb0a9dc
DATA ·roundConstants+96(SB)/8, $0xa831c66d983e5152
DATA ·roundConstants+104(SB)/8, $0xbf597fc7b00327c8
DATA ·roundConstants+112(SB)/8, $0xd5a79147c6e00bf3
DATA ·roundConstants+120(SB)/8, $0x1429296706ca6351
DATA ·roundConstants+128(SB)/8, $0x2e1b213827b70a85
DATA ·roundConstants+136(SB)/8, $0x53380d134d2c6dfc
DATA ·roundConstants+144(SB)/8, $0x766a0abb650a7354
DATA ·roundConstants+152(SB)/8, $0x92722c8581c2c92e
DATA ·roundConstants+160(SB)/8, $0xa81a664ba2bfe8a1
DATA ·roundConstants+168(SB)/8, $0xc76c51a3c24b8b70
DATA ·roundConstants+176(SB)/8, $0xd6990624d192e819
DATA ·roundConstants+184(SB)/8, $0x106aa070f40e3585
DATA ·roundConstants+192(SB)/8, $0x1e376c0819a4c116
DATA ·roundConstants+200(SB)/8, $0x34b0bcb52748774c
DATA ·roundConstants+208(SB)/8, $0x4ed8aa4a391c0cb3
DATA ·roundConstants+216(SB)/8, $0x682e6ff35b9cca4f
DATA ·roundConstants+224(SB)/8, $0x78a5636f748f82ee
DATA ·roundConstants+232(SB)/8, $0x8cc7020884c87814
DATA ·roundConstants+240(SB)/8, $0xa4506ceb90befffa
DATA ·roundConstants+248(SB)/8, $0xc67178f2bef9a3f7
GLOBL ·roundConstants(SB), RODATA|NOPTR, $256

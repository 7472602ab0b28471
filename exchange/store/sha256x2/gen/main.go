// Command gen writes lanes_amd64.s: SHA-256 (FIPS 180-4, section 6.2.2) with AVX-512 for eight
// messages at a time. A register holds the same word of each message. Run it with `make generate`.
//
// The registers have 256 bits. Wider ones make the processor lower its clock for all other work.
package main

import (
	asm "github.com/mmcloughlin/avo/build"
	op "github.com/mmcloughlin/avo/operand"
	"github.com/mmcloughlin/avo/reg"
)

const (
	lanes     = 8
	wordSize  = 4
	blockSize = 64
	rowSize   = lanes * wordSize // one word of each message
)

// Truth tables for VPTERNLOGD.
const (
	xor      op.U8 = 0x96
	choose   op.U8 = 0xca
	majority op.U8 = 0xe8
)

type vector = reg.VecVirtual

func main() {
	asm.ConstraintExpr("!purego")
	schedule()
	rounds()
	asm.Generate()
}

// schedule emits the function that computes the message schedules of one block of each lane.
func schedule() {
	asm.TEXT("scheduleLanes", asm.NOSPLIT, "func(w *[64][8]uint32, first *byte, stride int)")
	w := loadBlocks()
	transpose(w[:lanes])
	transpose(w[lanes:])
	out := pointer("w")
	constants := op.Mem{Base: asm.GP64()}
	asm.LEAQ(table("roundConstants"), constants.Base)
	store := func(t int) {
		sum := asm.YMM()
		asm.VPADDD_BCST(constants.Offset(t*wordSize), w[t], sum)
		asm.VMOVDQU32(sum, out.Offset(t*rowSize))
	}
	repeat(3, func() {
		for t := range w {
			asm.Commentf("Store word %d, and replace it with word %d.", t, t+16)
			store(t)
			add(w[t], w[(t+9)%16])
			add(w[t], smallSigma(w[(t+1)%16], 7, 18, 3))
			add(w[t], smallSigma(w[(t+14)%16], 17, 19, 10))
		}
		asm.ADDQ(op.U32(len(w)*wordSize), constants.Base)
		asm.ADDQ(op.U32(len(w)*rowSize), out.Base)
	})
	asm.Comment("Store the last 16 words.")
	for t := range w {
		store(t)
	}
	asm.VZEROUPPER()
	asm.RET()
}

// loadBlocks loads the block of each lane as big-endian words. It returns the first halves of all
// blocks, and then the second halves.
func loadBlocks() (halves [2 * lanes]vector) {
	next := pointer("first")
	stride := asm.Load(asm.Param("stride"), asm.GP64())
	swap := asm.YMM()
	asm.VBROADCASTI32X4(table("byteSwap"), swap)
	for i := range lanes {
		for half := range 2 {
			v := asm.YMM()
			asm.VMOVDQU32(next.Offset(half*blockSize/2), v)
			asm.VPSHUFB(swap, v, v)
			halves[half*lanes+i] = v
		}
		asm.PREFETCHT1(next.Offset(2 * blockSize))
		asm.ADDQ(stride, next.Base)
	}
	return halves
}

// transpose turns a register for each lane into a register for each word.
func transpose(m []vector) {
	asm.Comment("Transpose the words within each half of four registers.")
	for i := 0; i < lanes; i += 4 {
		low0, high0 := unpack(asm.VPUNPCKLDQ, asm.VPUNPCKHDQ, m[i], m[i+1])
		low1, high1 := unpack(asm.VPUNPCKLDQ, asm.VPUNPCKHDQ, m[i+2], m[i+3])
		m[i], m[i+1] = unpack(asm.VPUNPCKLQDQ, asm.VPUNPCKHQDQ, low0, low1)
		m[i+2], m[i+3] = unpack(asm.VPUNPCKLQDQ, asm.VPUNPCKHQDQ, high0, high1)
	}
	asm.Comment("Transpose the halves.")
	for i := range 4 {
		low, high := asm.YMM(), asm.YMM()
		asm.VSHUFI32X4(op.U8(0b00), m[i+4], m[i], low)
		asm.VSHUFI32X4(op.U8(0b11), m[i+4], m[i], high)
		m[i], m[i+4] = low, high
	}
}

// unpack interleaves the low and the high halves of each 128 bits of a and b.
func unpack(unpackLow, unpackHigh func(...op.Op), a, b vector) (low, high vector) {
	low, high = asm.YMM(), asm.YMM()
	unpackLow(b, a, low)
	unpackHigh(b, a, high)
	return low, high
}

// rounds emits the function that advances the state of each lane over its schedule.
func rounds() {
	asm.TEXT("roundsLanes", asm.NOSPLIT, "func(s *[8][8]uint32, w *[64][8]uint32)")
	state, w := pointer("s"), pointer("w")
	var v [8]vector
	for i := range v {
		v[i] = asm.YMM()
		asm.VMOVDQU32(state.Offset(i*rowSize), v[i])
	}
	repeat(8, func() { // after eight rounds, each variable is back in its register
		for t := range v {
			asm.Commentf("Round %d.", t)
			v = round(v, w.Offset(t*rowSize))
		}
		asm.ADDQ(op.U32(len(v)*rowSize), w.Base)
	})
	for i := range v {
		add(v[i], state.Offset(i*rowSize))
		asm.VMOVDQU32(v[i], state.Offset(i*rowSize))
	}
	asm.VZEROUPPER()
	asm.RET()
}

// round emits one round, and returns the registers that hold the variables a to h after it.
func round(v [8]vector, word op.Mem) [8]vector {
	a, b, c, d, e, f, g, h := v[0], v[1], v[2], v[3], v[4], v[5], v[6], v[7]
	add(h, word)
	add(h, logic(choose, clone(e), f, g))
	add(h, bigSigma(e, 6, 11, 25))
	add(d, h)
	add(h, logic(majority, clone(a), b, c))
	add(h, bigSigma(a, 2, 13, 22))
	return [8]vector{h, a, b, c, d, e, f, g}
}

func bigSigma(x vector, r1, r2, r3 op.U8) vector {
	return logic(xor, rotate(x, r1), rotate(x, r2), rotate(x, r3))
}

func smallSigma(x vector, r1, r2, shift op.U8) vector {
	shifted := asm.YMM()
	asm.VPSRLD(shift, x, shifted)
	return logic(xor, shifted, rotate(x, r1), rotate(x, r2))
}

// logic overwrites x with a bitwise function of x, y and z, and returns it.
func logic(truthTable op.U8, x, y, z vector) vector {
	asm.VPTERNLOGD(truthTable, z, y, x)
	return x
}

func rotate(x vector, bits op.U8) vector {
	out := asm.YMM()
	asm.VPRORD(bits, x, out)
	return out
}

func clone(x vector) vector {
	out := asm.YMM()
	asm.VMOVDQA32(x, out)
	return out
}

func add(sum vector, x op.Op) { asm.VPADDD(x, sum, sum) }

// repeat emits a loop. A function may have only one.
func repeat(times op.U32, body func()) {
	left := asm.GP64()
	asm.MOVQ(times, left)
	asm.Label("loop")
	body()
	asm.DECQ(left)
	asm.JNZ(op.LabelRef("loop"))
}

// pointer returns the memory that a parameter points to.
func pointer(param string) op.Mem { return op.Mem{Base: asm.Load(asm.Param(param), asm.GP64())} }

// table returns a table that sha_amd64.s defines.
func table(name string) op.Mem { return op.NewDataAddr(op.Symbol{Name: "·" + name}, 0) }

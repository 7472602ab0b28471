package vnet

import (
	"github.com/meshd-project/meshd/netsim/quantity"
)

// Mix hashes a number. It is the finaliser of SplitMix64 (Steele, Lea, Flood 2014).
func Mix(x uint64) uint64 {
	x += 0x9e3779b97f4a7c15
	x = (x ^ x>>30) * 0xbf58476d1ce4e5b9
	x = (x ^ x>>27) * 0x94d049bb133111eb
	return x ^ x>>31
}

// Uniform turns a hash into a number in [0,1).
func Uniform(h uint64) float64 { return float64(h>>11) / (1 << 53) }

// DrawHosts draws a share of the hosts. Each use has a key of its own, so that the draws are
// independent.
func (t *Topology) DrawHosts(share quantity.Share, key uint64) []int32 {
	return t.Sample(t.Hosts, int(float64(share)*float64(len(t.Hosts))+0.5), key)
}

// Sample draws n items of a list and returns them in the order of the list.
func (t *Topology) Sample(list []int32, n int, key uint64) []int32 {
	n = min(n, len(list))
	var out []int32
	for i, left := 0, len(list); n > 0; i, left = i+1, left-1 {
		if Uniform(Mix(t.Salt^Mix(key^uint64(list[i]))))*float64(left) < float64(n) {
			out = append(out, list[i])
			n--
		}
	}
	return out
}

// Keys that tell the purposes of random draws apart, so that the draws are independent.
const (
	keyClass = 0x100 * (iota + 1)
	keyLiar
	KeyWarm
	KeyFault
	keyArrival
	KeyChurn
	KeyPart
	keyContact
	keyUnreachable
)

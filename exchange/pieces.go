package exchange

import "github.com/meshd-project/meshd/exchange/swarm"

// pieces says which pieces of a blob are here.
type pieces struct {
	size   int64 // of the blob in bytes; -1 while unknown
	layout swarm.Layout
	have   swarm.Bitmap
	count  int        // of have
	from   []Supplier // of each piece of the blob
}

func newPieces(size int64, have swarm.Bitmap) pieces {
	l := swarm.LayoutOf(size)
	p := pieces{size: size, layout: l, have: have, count: have.Count(), from: make([]Supplier, l.Pieces())}
	for i := range p.from {
		if have.Has(swarm.PieceIndex(i)) {
			p.from[i].Source = fromDisk
		}
	}
	return p
}

func (p *pieces) add(i swarm.PieceIndex, from Supplier) {
	p.have.Set(i)
	p.from[i] = from
	p.count++
}

// remove returns false if piece i was not here.
func (p *pieces) remove(i swarm.PieceIndex) bool {
	if !p.have.Has(i) {
		return false
	}
	p.have.Clear(i)
	p.count--
	return true
}

// bytes returns how many bytes are here. While pieces are missing, the number may be too high by
// less than a piece, since the last piece may be shorter than the others.
func (p *pieces) bytes() int64 { return max(0, min(int64(p.count)*p.layout.PieceSize, p.size)) }

// supplier returns who has sent a piece.
func (p *pieces) supplier(i swarm.PieceIndex) Supplier {
	if int(i) >= len(p.from) {
		return Supplier{}
	}
	return p.from[i]
}

package spec

// indices has the first position of each name in a list. With it, the time to check the names in a
// file grows no faster than the file.
type indices map[string]int

func indicesOf[T any](list []T, name func(*T) string) indices {
	x := make(indices, len(list))
	for i := len(list) - 1; i >= 0; i-- {
		x[name(&list[i])] = i
	}
	return x
}

// of returns the position of a name, -1 if the list lacks it.
func (x indices) of(name string) int {
	if i, ok := x[name]; ok {
		return i
	}
	return -1
}

func (s *Scenario) zoneIndices() indices {
	return indicesOf(s.Zones, func(z *Zone) string { return z.Name })
}

func (s *Scenario) imageIndices() indices {
	return indicesOf(s.Images, func(i *Image) string { return i.Name })
}

// layerIndices leaves out the layers without a name.
func (s *Scenario) layerIndices() indices {
	x := indicesOf(s.Layers, func(l *Layer) string { return l.Name })
	delete(x, "")
	return x
}

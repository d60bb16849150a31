package compat

// typePairs compares each pair of an old and a new type once.
//
// If the types of a field are incompatible, so are the types that contain the field. Recursive
// types that contain each other therefore share one result, which is known only when the comparison
// of the outermost pair ends. Tarjan's algorithm for strongly connected components finds these
// groups.
type typePairs struct {
	done  map[pair]Breaks
	stack []pair       // pairs whose result is incomplete
	index map[pair]int // positions in stack
	low   int          // the lowest position that the current comparison has referred to
}

func newTypePairs() *typePairs {
	return &typePairs{done: map[pair]Breaks{}, index: map[pair]int{}}
}

// compare returns the result for p, calling members if p is new. members may call compare.
func (t *typePairs) compare(p pair, members func() Breaks) Breaks {
	if broken, ok := t.done[p]; ok {
		return broken
	}
	if i, ok := t.index[p]; ok {
		t.low = min(t.low, i)
		return 0
	}
	outer, i := t.low, len(t.stack)
	t.stack, t.index[p], t.low = append(t.stack, p), i, i
	broken := members()
	if t.low == i {
		for _, member := range t.stack[i:] {
			t.done[member] = broken
		}
		t.stack = t.stack[:i]
	}
	t.low = min(t.low, outer)
	return broken
}

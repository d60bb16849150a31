package enclosing

import "testing"

// atDepth calls f below that many further stack frames.
func atDepth(frames int, f func()) {
	if frames == 0 {
		f()
		return
	}
	atDepth(frames-1, f)
}

func TestLendIsFoundAtAnyDepthOfTheStack(t *testing.T) {
	for _, frames := range []int{0, 60, 64, 130, 1000} {
		var inside, outside bool
		err := (&Tx{Intermittent: true}).Lend("the driver's transaction", func() error {
			atDepth(frames, func() { inside = insideLend() })
			return nil
		})
		atDepth(frames, func() { outside = insideLend() })

		if !inside || outside || err != nil {
			t.Errorf("below %d frames: got %t inside Lend, %t outside it, and error %v",
				frames, inside, outside, err)
		}
	}
}

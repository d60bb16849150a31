package sample

type Result int

const (
	_ Result = iota
	Done
	failed
	Limit = 10
	SameLimit
	Late, Lost Result = 5, 6
)

var Default Result

func First() Result            { return Done }
func Checked() (Result, error) { return Done, nil }
func hidden() Result           { return failed }
func Other() int               { return 0 }
func Nothing()                 {}
func (r Result) Next() Result  { return r + 1 }

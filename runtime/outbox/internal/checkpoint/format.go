package checkpoint

import (
	"encoding/binary"
	"errors"
	"time"
)

// The column positions is a stored format. It is binary, because each settle rewrites a mark for
// every shard and partition. All its numbers are unsigned varints:
//
//	row     format entry...
//	entry   shard fence serial until flags count mark...   until is in Unix seconds
//	mark    source partition offset index checksum
//	source  number                                         of a source that the row has defined
//	        number era length log                          defines the next one, counted from 0
const format = 1

// source is what many marks have in common.
type source struct {
	era uint64
	log string
}

// Encode returns the stored form of a row's entries.
func Encode(entries []Entry) []byte {
	data := []byte{format}
	put := func(numbers ...uint64) {
		for _, n := range numbers {
			data = binary.AppendUvarint(data, n)
		}
	}

	sources := map[source]uint64{}
	for _, e := range entries {
		put(uint64(e.Shard), uint64(e.Fence), uint64(e.Serial), uint64(max(0, e.Until.Unix())),
			uint64(e.Flags), uint64(len(e.Marks)))
		for _, m := range e.Marks {
			if number, isDefined := sources[source{m.Era, m.Log}]; isDefined {
				put(number)
			} else {
				number = uint64(len(sources))
				sources[source{m.Era, m.Log}] = number
				put(number, m.Era, uint64(len(m.Log)))
				data = append(data, m.Log...)
			}
			put(uint64(m.Partition), m.Offset, m.Index, uint64(m.Checksum))
		}
	}
	return data
}

var errFormat = errors.New("checkpoint: the positions are damaged, or in an unknown format")

// Decode is the inverse of Encode.
func Decode(data []byte) (entries []Entry, _ error) {
	d := decoder{rest: data}
	if d.number() != format {
		return nil, errFormat
	}

	for len(d.rest) > 0 {
		e := Entry{
			Shard: int32(d.number()), Fence: int64(d.number()), Serial: int64(d.number()),
			Until: time.Unix(int64(d.number()), 0), Flags: Flags(d.number()),
		}
		for count := d.number(); count > 0 && !d.hasFailed; count-- {
			e.Marks = append(e.Marks, d.mark())
		}
		entries = append(entries, e)
	}
	if d.hasFailed {
		return nil, errFormat
	}
	return entries, nil
}

// decoder returns zero values after a failure.
type decoder struct {
	rest      []byte
	sources   []source
	hasFailed bool
}

func (d *decoder) fail() { d.rest, d.hasFailed = nil, true }

func (d *decoder) number() uint64 {
	n, size := binary.Uvarint(d.rest)
	if size <= 0 {
		d.fail()
		return 0
	}
	d.rest = d.rest[size:]
	return n
}

func (d *decoder) text() string {
	length := d.number()
	if length > uint64(len(d.rest)) {
		d.fail()
		return ""
	}
	text := string(d.rest[:length])
	d.rest = d.rest[length:]
	return text
}

func (d *decoder) mark() Mark {
	number := d.number()
	if number == uint64(len(d.sources)) {
		d.sources = append(d.sources, source{d.number(), d.text()})
	}
	if number >= uint64(len(d.sources)) {
		d.fail()
		return Mark{}
	}
	return Mark{
		Era: d.sources[number].era, Log: d.sources[number].log, Partition: int32(d.number()),
		Offset: d.number(), Index: d.number(), Checksum: uint32(d.number()),
	}
}

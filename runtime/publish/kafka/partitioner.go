package outboxkafka

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"
)

// partitioner puts all events of a key into one partition: the key's hash, without its highest bit,
// modulo the number of partitions. Events without a key go anywhere.
//
// It is part of what a topic's readers and other producers rely on, and the same as that of Kafka's
// own clients, so it must never change.
var partitioner = kgo.StickyKeyPartitioner(kgo.KafkaHasher(murmur2))

// partitionOf returns the partition that partitioner chooses for a key, out of count.
func partitionOf(key []byte, count uint32) int32 { return int32(murmur2(key) &^ (1 << 31) % count) }

// murmur2 is the 32-bit MurmurHash2 with the seed that Kafka uses.
func murmur2(key []byte) uint32 {
	const m = 0x5bd1e995
	h := 0x9747b28c ^ uint32(len(key))
	for ; len(key) >= 4; key = key[4:] {
		k := binary.LittleEndian.Uint32(key) * m
		h = h*m ^ (k^k>>24)*m
	}
	if len(key) > 0 {
		for i, b := range key {
			h ^= uint32(b) << (8 * i)
		}
		h *= m
	}
	h = (h ^ h>>13) * m
	return h ^ h>>15
}

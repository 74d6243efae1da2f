package loop

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
	"os"
	"strconv"
	"sync/atomic"
)

// Random returns a new value, which no codec can shorten.
func Random(size int) []byte {
	var source rand.PCG
	source.Seed(rand.Uint64(), rand.Uint64())
	value := make([]byte, 0, (size+7)/8*8)
	for len(value) < size {
		value = binary.LittleEndian.AppendUint64(value, source.Uint64())
	}
	return value[:size]
}

// Values returns the source of a load's values, for any goroutine. The word is the size of random
// values, or else a file whose lines are taken in turn.
func Values(word string) (func() []byte, error) {
	if size, err := strconv.ParseUint(word, 10, 31); err == nil {
		return func() []byte { return Random(int(size)) }, nil
	}
	text, err := os.ReadFile(word)
	if err != nil {
		return nil, err
	}
	lines := bytes.Split(bytes.TrimSpace(text), []byte("\n"))
	var next atomic.Uint64
	return func() []byte { return lines[next.Add(1)%uint64(len(lines))] }, nil
}

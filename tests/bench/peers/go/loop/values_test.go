package loop

import (
	"bytes"
	"compress/flate"
	"testing"
)

func TestABatchOfRandomValuesDoesNotCompress(t *testing.T) {
	next, err := Values("101")
	if err != nil {
		t.Fatal(err)
	}
	var packed bytes.Buffer
	packer, _ := flate.NewWriter(&packed, flate.BestCompression)
	for range 100 {
		packer.Write(next())
	}
	if packer.Close(); packed.Len() < 100*101 {
		t.Errorf("100 values of 101 bytes shrink to %d bytes", packed.Len())
	}
}

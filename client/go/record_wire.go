package quorum

// The encoding of a record (proto/quorum/v1/record.proto). A protobuf object for each record would
// cost more than all else that the library does with it.

import (
	"errors"
	"slices"
	"time"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// The tags of the fields. Each takes one byte.
const (
	bytesType, varintType = uint64(protowire.BytesType), uint64(protowire.VarintType)

	tagKey         = 1<<3 | bytesType
	tagValue       = 2<<3 | bytesType
	tagHeader      = 3<<3 | bytesType
	tagTime        = 4<<3 | varintType
	tagOffsetDelta = 5<<3 | varintType

	tagHeaderName  = 1<<3 | bytesType
	tagHeaderValue = 2<<3 | bytesType

	// The field `records` of AppendBatchRequest.Partition.
	tagAppended = 2<<3 | bytesType
)

var errMalformed = errors.New("malformed response: a record is damaged")

func fieldSize(contentSize int) int { return 1 + protowire.SizeBytes(contentSize) }

func optionalSize(content []byte) int {
	if content == nil {
		return 0
	}
	return fieldSize(len(content))
}

// appendField writes a tag and its number, which is the size if bytes follow.
func appendField(to []byte, tag, number uint64) []byte {
	return protowire.AppendVarint(append(to, byte(tag)), number)
}

func appendOptional(to []byte, tag uint64, content []byte) []byte {
	if content == nil {
		return to
	}
	return append(appendField(to, tag, uint64(len(content))), content...)
}

func (h Header) encodedSize() int { return fieldSize(len(h.Name)) + optionalSize(h.Value) }

func (r *Record) encodedSize() int {
	size := optionalSize(r.Key) + optionalSize(r.Value)
	for _, h := range r.Headers {
		size += fieldSize(h.encodedSize())
	}
	if !r.Time.IsZero() {
		size += 1 + protowire.SizeVarint(uint64(r.Time.UnixMilli()))
	}
	return size
}

// appendTo adds the record to the encoded records of an append.
func (r *Record) appendTo(to []byte) []byte {
	to = appendField(to, tagAppended, uint64(r.encodedSize()))
	to = appendOptional(to, tagKey, r.Key)
	to = appendOptional(to, tagValue, r.Value)
	for _, h := range r.Headers {
		to = appendField(to, tagHeader, uint64(h.encodedSize()))
		to = append(appendField(to, tagHeaderName, uint64(len(h.Name))), h.Name...)
		to = appendOptional(to, tagHeaderValue, h.Value)
	}
	if !r.Time.IsZero() {
		to = appendField(to, tagTime, uint64(r.Time.UnixMilli()))
	}
	return to
}

// decode sets only the fields that the data has. The record shares the data's memory.
func (r *Record) decode(data []byte, offsetDelta *uint32) error {
	for len(data) > 0 {
		tag, number, content, size := firstField(data)
		if size < 0 {
			return errMalformed
		}
		data = data[size:]
		switch tag {
		case tagKey:
			r.Key = content
		case tagValue:
			r.Value = content
		case tagHeader:
			h, err := decodeHeader(content)
			if err != nil {
				return err
			}
			r.Headers = append(r.Headers, h)
		case tagTime:
			r.Time = time.UnixMilli(int64(number))
		case tagOffsetDelta:
			*offsetDelta = uint32(number)
		}
	}
	return nil
}

func decodeHeader(data []byte) (h Header, _ error) {
	for len(data) > 0 {
		tag, _, content, size := firstField(data)
		if size < 0 || tag == tagHeaderName && !utf8.Valid(content) {
			return Header{}, errMalformed
		}
		data = data[size:]
		switch tag {
		case tagHeaderName:
			h.Name = string(content)
		case tagHeaderValue:
			h.Value = content
		}
	}
	return h, nil
}

// firstField reads the field at the start of the data, which has a number or a content. An append
// to the content cannot reach the bytes behind it. The size is negative if the field is damaged.
func firstField(data []byte) (tag, number uint64, content []byte, size int) {
	// Most fields have a tag and a length of one byte each.
	if len(data) >= 2 && data[0]&0x87 == byte(bytesType) && data[0] >= 1<<3 && data[1] < 0x80 {
		if size = 2 + int(data[1]); size <= len(data) {
			return uint64(data[0]), 0, data[2:size:size], size
		}
	}
	tag, tagSize := protowire.ConsumeVarint(data)
	field, kind := protowire.DecodeTag(tag)
	if tagSize < 0 || !field.IsValid() {
		return 0, 0, nil, -1
	}
	data = data[tagSize:]
	switch kind {
	case protowire.BytesType:
		content, size = protowire.ConsumeBytes(data)
	case protowire.VarintType:
		number, size = protowire.ConsumeVarint(data)
	default:
		size = protowire.ConsumeFieldValue(field, kind, data)
	}
	if size < 0 {
		return 0, 0, nil, -1
	}
	return tag, number, slices.Clip(content), tagSize + size
}

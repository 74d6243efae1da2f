package quorum

// Checks of options. They run before any request, and their errors name the option.

import (
	"cmp"
	"fmt"
	"time"
	"unicode/utf8"

	"google.golang.org/grpc/codes"
)

const (
	nameBytesMax    = 255
	addressBytesMax = 1 << 10
	batchBytesMax   = 4 << 20
	// Offsets and epochs lie below it.
	positionLimit = 1 << 62
)

func invalid(message string) *Error {
	return &Error{Code: codes.InvalidArgument, Reason: "INVALID_REQUEST", Message: message}
}

func checkText(option, text string, bytesMax int) *Error {
	if len(text) > bytesMax {
		return invalid(fmt.Sprintf("%s has %d bytes; the limit is %d", option, len(text), bytesMax))
	}
	if !utf8.ValidString(text) {
		return invalid(option + " is not UTF-8")
	}
	return nil
}

func checkNotNegative[T ~int | ~int64](option string, value T) *Error {
	if value < 0 {
		return invalid(fmt.Sprintf("%s must not be negative, but is %v", option, value))
	}
	return nil
}

func checkAtMost[T int | int64](option string, value, limit T) *Error {
	if value > limit {
		return invalid(fmt.Sprintf("%s must be at most %d, but is %d", option, limit, value))
	}
	return checkNotNegative(option, value)
}

func checkPosition(option string, p Position) *Error {
	return cmp.Or(checkAtMost(option+".Offset", p.Offset, positionLimit-1),
		checkAtMost(option+".LastEpoch", p.LastEpoch, positionLimit-1))
}

// checkConfig leaves the names and ranges of settings to the cluster, which may be newer.
func checkConfig(option string, config map[string]string) *Error {
	for name, value := range config {
		if !utf8.ValidString(name) || !utf8.ValidString(value) {
			return invalid(fmt.Sprintf("the setting %q in %s is not UTF-8", name, option))
		}
	}
	return nil
}

func (o ProducerOptions) check() *Error {
	return cmp.Or(checkNotNegative("ProducerOptions.BufferBytes", o.BufferBytes),
		checkAtMost("ProducerOptions.BatchBytes", o.BatchBytes, batchBytesMax),
		checkNotNegative("ProducerOptions.Timeout", o.Timeout))
}

func (o TailOptions) check() *Error {
	return checkPosition("TailOptions.Start", orZero(o.Start.position))
}

func (o TableOptions) check() *Error {
	return cmp.Or(checkNotNegative("TableOptions.BytesMax", o.BytesMax),
		checkPosition("TableOptions.Saved.Position", o.Saved.Position))
}

func (o LeadOptions) check() *Error {
	return cmp.Or(checkText("LeadOptions.Group", o.Group, nameBytesMax),
		checkText("LeadOptions.Member", o.Member, nameBytesMax),
		checkText("LeadOptions.Address", o.Address, addressBytesMax))
}

func (o ConsumeOptions) check(hasHandler bool) *Error {
	if !hasHandler {
		return invalid("the function handle is nil")
	}
	if o.Start.position != nil {
		return invalid("ConsumeOptions.Start is a position, which fits only one partition; " +
			"store it in the group's topic instead")
	}
	return cmp.Or(checkNotNegative("ConsumeOptions.BatchRecords", o.BatchRecords),
		checkNotNegative("ConsumeOptions.StoreInterval", o.StoreInterval),
		checkText("ConsumeOptions.Member", o.Member, nameBytesMax))
}

func (o LockOptions) check(hasFunction bool) *Error {
	if !hasFunction {
		return invalid("the function is nil")
	}
	if o.TTL < time.Second || o.TTL > 24*time.Hour {
		return invalid(fmt.Sprintf("LockOptions.TTL must be from 1s to 24h, but is %v", o.TTL))
	}
	return cmp.Or(checkNotNegative("LockOptions.WaitMax", o.WaitMax),
		checkText("LockOptions.Holder", o.Holder, nameBytesMax))
}

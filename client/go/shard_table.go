package quorum

import "iter"

// ShardTable is the [Table] of a [Shard]. Its reads cannot fail, because a failure of the table
// ends the shard, whose writes are then refused. The rows are current only while the shard lives.
type ShardTable struct{ *Table }

// Get returns the value of a key, and whether it has one.
func (t *ShardTable) Get(key string) ([]byte, bool) {
	value, found, _ := t.Table.Get(key)
	return value, found
}

// Len returns the number of keys.
func (t *ShardTable) Len() int {
	count, _ := t.Table.Len()
	return count
}

// All returns the rows as they are when the loop begins, in the order of their keys.
func (t *ShardTable) All() iter.Seq2[string, []byte] {
	return func(yield func(string, []byte) bool) { inKeyOrder(t.State().Rows)(yield) }
}

// State returns a copy of the rows with their position, for [Shard.AppendIf].
func (t *ShardTable) State() TableState {
	state, _ := t.Table.State()
	return state
}

package store

// Yield evicts blobs until another program can write n bytes to the disk and still leave
// Config.MinFree free. If there is not enough to evict, it evicts none and returns ErrNoSpace.
func (s *Store) Yield(n int64) (err error) {
	defer describe("make room on", "the disk", &err)
	if err := s.startOp(); err != nil {
		return err
	}
	defer s.ops.Done()
	return s.makeRoom(demand{cache: -1, disk: n})
}

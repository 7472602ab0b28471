package grants

// HashSlowly returns the slow hash of a secret, for other files that must not reveal passwords. It
// has no budget, so the caller has to bound the work.
func (c Config) HashSlowly(secret, salt []byte) Hash {
	if c.SlowHash != nil {
		return c.SlowHash(secret, salt)
	}
	return argon2id(secret, salt)
}

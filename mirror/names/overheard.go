package names

// NoteRefusal records a refusal that a client of the proxy has got from the registry or its token
// server. It counts for the whole registry if the caller names no repository.
func (r *Resolver) NoteRefusal(c Caller) {
	kind := repository
	if c.Ref.Repository == "" {
		kind = registry
	}
	r.refuse(c.Auth, Name{Ref: c.Ref, Kind: kind})
}

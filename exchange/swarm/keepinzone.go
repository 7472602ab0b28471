package swarm

// With Config.KeepInZone a session acts as if our zone were the whole mesh: it takes no seed, arbiter
// or piece from another zone. It still serves other zones, which ask only if they need help. The
// session turns to them too if the origin cannot send the blob.

// excludes reports whether the session does without a member, because it is in another zone.
func (ds *discovery) excludes(m *member) bool { return ds.inZone && m != nil && ds.isFar(m) }

// checkZone turns to other zones if there is no origin to read, and our zone sends nothing.
func (ds *discovery) checkZone() {
	b := ds.b
	dependsOnZone := ds.inZone && b.origin.ref.Zero()
	if !dependsOnZone || !ds.done() {
		return
	}
	if b.neighbours.countNear() == 0 || b.stillFor() > probeTime {
		ds.includeAllZones()
	}
}

// includeAllZones searches again, in the whole mesh, if the session has kept to our zone so far.
func (ds *discovery) includeAllZones() {
	if !ds.inZone || !ds.b.state.incomplete() {
		return
	}
	ds.inZone = false
	ds.askedDriver = false
	ds.beganAt = ds.now
	ds.forgetArbiters()
	ds.b.claims.renewNow()
	ds.b.neighbours.greetKnown()
	ds.search()
}

// Package logins limits the failed logins of a whole mesh. Registries lock an account after a few
// wrong passwords, wherever they come from, and nodes mostly have the same credentials.
//
// Before a node sends its own password, it asks the counter for a turn. Afterwards it reports the
// result. The counter is the first of the node's trusted nodes that responds, or else the node
// itself. Requests of clients take no turns.
//
//	turns.go    asks for a turn
//	message.go  the protocol
//	counter.go  gives turns
//	account.go  decides who may log in now
//	streak.go   the refusals of one password, and the pauses after them
//
// # The bound
//
// The running turns and the refused nodes add up to at most three. Once three nodes have been
// refused, only one login is allowed after each pause. A success does not count towards the three.
// It lets one more login run in parallel, until no login waits any more. So the time that a
// healthy mesh needs grows with the logarithm of its size. If a password expires in such a burst,
// all running logins fail.
//
// # Different passwords
//
// No message depends on a password, so the counter tells passwords apart by their times. A
// password that was accepted after the refusals began is a different one, and the refusals do not
// count against it. A password that was written later than the refused ones may be a different
// one, and has short pauses of its own. If the refused password has never worked, it may be
// mistyped. Then another password also gets the short pauses if it has worked before, or if it is
// much older.
//
// Until a test shows that the password is wrong, a refusal counts only for its repository.
//
// # Trust
//
// Only a trusted node can deny a turn, and a node that gets no decision in time logs in. The
// counter accepts reports from all members, but each member has one turn at a time and counts as
// one refused node. Refusals that untrusted members report never pause the logins of trusted ones.
package logins

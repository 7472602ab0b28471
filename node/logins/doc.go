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
// Running turns and refused nodes together are at most three. After three nodes were refused, one
// login follows each pause. A success uses up nothing, and lets one more login run at once until
// nobody waits. So the time that a healthy mesh needs grows with the logarithm of its size. If a
// password expires in such a burst, all logins that are running fail.
//
// # Different passwords
//
// No message depends on a password, so the counter tells passwords apart by times. A password that
// was accepted after the refusals began is another one, and they do not count against it. A
// password that was written later than the refused ones may be another one, and has short pauses
// of its own. If the refused password has never worked, it may be mistyped. Then a password also
// gets the short pauses if it has worked before, or if it is much older.
//
// Until a test shows that the password is wrong, a refusal counts only for its repository.
//
// # Trust
//
// Only a trusted node can deny a turn, and a node that gets no decision in time logs in. The
// counter takes reports from all members, but each has one turn at a time and counts as one
// refused node. Reports of untrusted members never hold back trusted ones.
package logins

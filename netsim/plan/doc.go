// Package plan answers "what if" for a fleet: how long a rollout takes and which bytes cross
// between sites without meshd, with the mesh as it is, and with other seeds.
//
//	survey.go    asks a node about its mesh
//	roles.go     decides which seeds pull like other hosts
//	traffic.go   adds up the traffic that the hosts report
//	rates.go     decides which links were full, and so have a known speed
//	file.go      writes the survey as a scenario, with each value marked as measured or assumed
//	plan.go      simulates the rollouts of a scenario and compares placements of seeds
//	scale.go     makes a large fleet small enough for that, and the figures large again
//	assumed.go   decides whether a time rests on an assumed value, and whether bytes are uncertain
//	advice.go    decides which seeds are better, and what to advise
//	table.go     writes a plan as text
//	html.go      writes it as one HTML file (report.html)
//
// The scenario file is all that passes from the survey to the plan, so a file that was written and
// not edited gives the same plan as the mesh.
package plan

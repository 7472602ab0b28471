// Package report has the result of a run and writes it: as JSON, as a table, as pictures, and
// against goals.
//
// A run fills a Result with SetOutcomes, SetBound and SetCopies. Two runs of the same scenario and
// seed give the same JSON. WriteTable writes several results below each other; WriteGoals compares
// them with Goals; Plot draws them.
//
//	plot.go         decides which pictures a run gets
//	completion.go   draws how many hosts are done over time
//	sweep.go        draws the results of a sweep against the swept value
//	traffic.go      draws the traffic over time, with a chart for each source or link
//	chart.go        has the type, colours and axes of all charts
//	picture.go      puts headings, charts and a legend below each other, and writes the files
package report

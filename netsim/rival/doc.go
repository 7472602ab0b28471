// Package rival has models of other ways to distribute an image, to compare meshd with. Run
// simulates a scenario with one of them.
//
//	direct         every host pulls from the registry
//	cdn            seeds cache what they read; a host pulls from one seed
//	random-swarm   BitTorrent with a tracker, as in Kraken
//	tree           a scheduler assigns parents, as in Dragonfly
//
// The models follow the systems' documentation, code and published measurements. They favour the
// rivals: none loses a connection, stalls or fills a disk. All but direct pull the image as one
// blob. Of what a scenario may have, they support only arrivals, classes, warm origins, kills and
// slow links; Run refuses other scenarios.
package rival

// Package harbor serves the preheat address: Harbor's three preheat drivers, and notifications of
// pushes.
//
//	GET  /healthy                 driver dragonfly, Harbor 2.12 and later (dragonfly.go)
//	POST /oapi/v1/jobs
//	GET  /oapi/v1/jobs/{id}
//	GET  /_ping                   driver dragonfly, Harbor 2.0 to 2.11 (dragonfly1.go)
//	POST /preheats
//	GET  /preheats/{id}
//	GET  /health                  driver kraken (notifications.go)
//	POST /registry/notifications  driver kraken, and docker distribution's notifications
//	POST /harbor/webhook          Harbor's webhook
//	POST /v1/webhook              webhooks of other registries (webhook.go)
//	POST /v1/notify               {"image": "HOST/NAME:TAG"}
//
// Every request needs credentials (Auth). Harbor sends them with its health checks as well.
//
// Harbor posts a job once, without retries. Then it polls every 10 s for half an hour. It treats
// any status but 2xx, and any state it does not know, as a failure. So a job is reported as
// PENDING while it waits, while it runs, and while its owner restarts. Only an unknown ID gets a
// 404. The polls may go to any node of the mesh.
//
// The token that Harbor sends for its registry is passed to the job (package preheat) only.
//
// The body of a request is limited to 1 MiB. At most 64 requests of one address are served at the
// same time, and 128 in all; others get a 503 with Retry-After. The caller provides the HTTP
// server, with its time-outs.
// Specification: Harbor's drivers (goharbor/harbor, src/pkg/p2p/preheat/provider).
package harbor

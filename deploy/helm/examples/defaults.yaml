# The defaults. Only the image has none.
image: {repository: registry.example/infra/meshd}

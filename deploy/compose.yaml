# meshd on a Docker host. The same file serves every host of a mesh.
# The image is not published. docs/install.md#docker-compose says how to load it and how to make
# mesh.key. Then run this as root:
#
#   echo MESHD_IMAGE=localhost/meshd:v1.2.0 > .env
#   chmod 600 mesh.key
#   BOOTSTRAP=10.0.0.1:65003 docker compose up -d
#   docker compose run --rm --volume /etc/docker:/host/etc/docker meshd setup docker --root /host
#   systemctl reload docker
services:
  meshd:
    image: ${MESHD_IMAGE:?name your own copy of the image of meshd in the file .env, as docs/install.md says}
    network_mode: host
    restart: unless-stopped
    read_only: true
    cap_drop: [ALL]
    # Clients use port 16, and Docker gives a capability only to root. The other two let root use
    # the data directory, which belongs to the image's user.
    cap_add: [NET_BIND_SERVICE, DAC_OVERRIDE, FOWNER]
    security_opt: [no-new-privileges]
    user: "0"
    command: run --mesh-key=/run/secrets/mesh.key
    environment:
      MESHD_BOOTSTRAP: ${BOOTSTRAP:-}
      MESHD_ZONE: ${ZONE:-}
      MESHD_ADVERTISE_ADDR: ${ADVERTISE_ADDR:-}   # only if other hosts are to use one certain address of this one
    volumes:
      - blobs:/var/lib/meshd
      - ./mesh.key:/run/secrets/mesh.key:ro
      - /etc/docker/certs.d:/etc/docker/certs.d:ro   # the CAs of your registries
volumes:
  blobs:

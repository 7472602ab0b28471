# Downloads a gated model while somebody without a token reads its card, and prints the directory.
import os
import sys

import huggingface_hub as hub
from huggingface_hub.errors import GatedRepoError

model, commit, guest = sys.argv[1:]
others = os.path.join(os.environ["HF_HOME"], "others")


def get(name, token):
    cache = os.path.join(others, str(token))
    hub.hf_hub_download(model, name, revision=commit, token=token, cache_dir=cache)


get("README.md", False)
hub.hf_hub_download(model, "config/0.json", revision=commit)
directory = hub.snapshot_download(model)
for token in (guest, False):
    get("README.md", token)
    try:
        get("config/0.json", token)
    except GatedRepoError:
        continue
    sys.exit("a client without access got a gated file")
print(directory)

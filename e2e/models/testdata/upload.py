# Creates a repository, uploads a small and a large file to it, and prints its name.
import os
import sys

import huggingface_hub as hub

name = hub.create_repo(sys.argv[1], exist_ok=True).repo_id
large = os.path.join(os.environ["HF_HOME"], "model.safetensors")
with open(large, "wb") as f:
    f.write(os.urandom(int(sys.argv[2])))
hub.upload_file(path_or_fileobj=b"{}", path_in_repo="config.json", repo_id=name)
commit = hub.upload_file(path_or_fileobj=large, path_in_repo="model.safetensors", repo_id=name)
print(commit.repo_url.repo_id)

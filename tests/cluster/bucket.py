"""A real S3 server (MinIO) with the bucket `backups`. It takes TLS only, as pgBackRest does."""
import subprocess
import time

from cluster import SOURCE, give
from limit import WaitedTooLong
from ports import free_ports

KEY, SECRET = "ttorch", "a-secret-of-tests"
PASSPHRASE = "a-passphrase-of-tests"
URL = "s3://backups/shop"


class Bucket:
    def __init__(self, directory, address="127.0.0.1"):
        program = subprocess.run([SOURCE / "tests" / "minio.sh"], stdout=subprocess.PIPE, text=True, check=True).stdout.strip()
        self.address, self.port = address, free_ports(1)[0]
        (directory / "certs").mkdir(parents=True)
        subprocess.run(["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-days", "2",
                        "-subj", f"/CN={address}", "-keyout", "private.key", "-out", "public.crt"],
                       cwd=directory / "certs", check=True, capture_output=True)
        self.process = subprocess.Popen(
            [program, "server", "--quiet", "--address", f"{address}:{self.port}", "--certs-dir", "certs", "objects"],
            cwd=directory, stdin=subprocess.DEVNULL, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={"HOME": str(directory), "MINIO_ROOT_USER": KEY, "MINIO_ROOT_PASSWORD": SECRET, "MINIO_BROWSER": "off",
                 "MINIO_UPDATE": "off"})
        try:
            self._create()
        except BaseException:
            self.close()
            raise

    def _create(self):
        """Repeats the request until the server is up."""
        request = ["curl", "--silent", "--fail", "--insecure", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
                   f"{KEY}:{SECRET}", "--header", "x-amz-content-sha256: UNSIGNED-PAYLOAD", "--request", "PUT",
                   f"https://{self.address}:{self.port}/backups"]
        deadline = time.monotonic() + 20
        while subprocess.run(request, stdout=subprocess.DEVNULL, check=False).returncode != 0:
            if time.monotonic() > deadline:
                raise WaitedTooLong("the S3 server does not answer")
            time.sleep(0.1)

    def settings(self):
        """The text of the file for `--settings`. The repository is encrypted."""
        lines = {"s3-endpoint": self.address, "storage-host": self.address, "storage-port": self.port, "storage-verify-tls": "n",
                 "s3-region": "us-east-1", "s3-uri-style": "path", "s3-key": KEY, "s3-key-secret": SECRET,
                 "cipher-pass": PASSPHRASE}
        return "".join(f"repo1-{name}={value}\n" for name, value in lines.items())

    def words(self, directory):
        """Writes that file into the directory, and returns the options of `ttorch backup enable` for this bucket."""
        file = directory / "s3.conf"
        file.write_text(self.settings(), encoding="utf-8")
        file.chmod(0o600)
        give(file)
        return ["--repository", URL, "--settings", str(file)]

    def close(self):
        self.process.kill()
        self.process.wait()

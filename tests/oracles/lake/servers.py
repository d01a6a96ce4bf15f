"""Clients of the test's S3 server and of its Iceberg catalog."""

import functools
import importlib.resources

import duckdb
from pyarrow import fs

WAREHOUSE = "lake"
server = {}


def connect(endpoint, catalog, key, secret):
    """Notes where the server is, and creates its warehouse."""
    server.update(endpoint=endpoint, catalog=catalog, key=key, secret=secret)
    amazon("s3tables").create_table_bucket(name=WAREHOUSE)


@functools.cache
def amazon(service):
    import boto3

    keys = {"aws_access_key_id": server["key"], "aws_secret_access_key": server["secret"]}
    return boto3.client(service, endpoint_url=server["endpoint"], region_name="us-east-1", **keys)


def arrow_s3():
    return fs.S3FileSystem(
        access_key=server["key"], secret_key=server["secret"], endpoint_override=server["endpoint"], region="us-east-1"
    )


def place(url):
    return dict(zip(["Bucket", "Key"], url.removeprefix("s3://").split("/", 1)))


def put(path, url):
    with open(path, "rb") as file:
        amazon("s3").put_object(Body=file.read(), **place(url))


def delete(url):
    amazon("s3").delete_object(**place(url))


def keys(url):
    """Returns the keys of the objects below a prefix that are not empty."""
    pages = amazon("s3").get_paginator("list_objects_v2").paginate(Bucket=place(url)["Bucket"], Prefix=place(url)["Key"])
    return [found["Key"] for page in pages for found in page.get("Contents", []) if found["Size"]]


def abort_uploads(url):
    """Does what a lifecycle rule does."""
    bucket = place(url)["Bucket"]
    for upload in amazon("s3").list_multipart_uploads(Bucket=bucket, Prefix=place(url)["Key"])["Uploads"]:
        amazon("s3").abort_multipart_upload(Bucket=bucket, Key=upload["Key"], UploadId=upload["UploadId"])


@functools.cache
def catalog():
    from pyiceberg.catalog import load_catalog

    s3 = {
        "endpoint": server["endpoint"],
        "access-key-id": server["key"],
        "secret-access-key": server["secret"],
        "region": "us-east-1",
    }
    credential = f"{server['key']}:{server['secret']}"
    options = {f"s3.{name}": it for name, it in s3.items()}
    return load_catalog(
        "test", type="rest", uri=server["catalog"], warehouse=f"s3://{WAREHOUSE}", credential=credential, **options
    )


def duck():
    """Returns a DuckDB that downloads nothing. If there is a server, it has its buckets and its catalog, as `lake`."""
    database = duckdb.connect(config={"autoinstall_known_extensions": False, "threads": 2})
    database.execute("SET TimeZone = 'UTC'")
    if server:
        for name in ["httpfs", "avro", "iceberg"]:
            folder = importlib.resources.files(f"duckdb_extension_{name}") / "extensions" / f"v{duckdb.__version__}"
            database.load_extension(str(folder / f"{name}.duckdb_extension"))
        host, key, secret = server["endpoint"].removeprefix("http://"), server["key"], server["secret"]
        database.execute(
            f"CREATE SECRET (TYPE s3, KEY_ID '{key}', SECRET '{secret}', ENDPOINT '{host}', URL_STYLE 'path', USE_SSL false);"
            f"ATTACH 's3://{WAREHOUSE}' AS lake (TYPE iceberg, ENDPOINT '{server['catalog']}', CLIENT_ID '{key}',"
            f" CLIENT_SECRET '{secret}', OAUTH2_SERVER_URI '{server['catalog']}/v1/oauth/tokens', ACCESS_DELEGATION_MODE 'none')"
        )
    return database

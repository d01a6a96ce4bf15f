import uses

from millrace import application, files


@application
def packages(env, args):
    url = args.get("url")
    env.read(files.lines("in"), name="names").map(lambda name: uses.row(name, url)).write(files.write_lines("out"), name="rows")

/** A folder of the tenant's files. */
import { Button, Checkbox } from "@mantine/core";
import { type DragEvent, Fragment, useState } from "react";
import { useMay } from "../../api/session";
import type { FileInfo } from "../../api/types";
import { linkUrl, pathOf } from "../../api/urls";
import { formatBytes } from "../../format/numbers";
import { formatDateTime } from "../../format/times";
import { Link } from "../../router";
import { ActionButton, RowButton } from "../../ui/ActionButton";
import { ConfirmDialog } from "../../ui/ConfirmDialog";
import { Icon } from "../../ui/Icon";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { Table, type TableColumn } from "../../ui/Table";
import { UploadButton } from "../../ui/UploadButton";
import { usePageTitle } from "../../ui/usePageTitle";
import { useUpload } from "../../ui/useUpload";
import { DeleteDialog, FolderDialog } from "./FileDialogs";
import { useFolder } from "./useFolder";

const nameOf = (entry: FileInfo) => entry.path.split("/").at(-1) ?? "";

const COLUMNS: TableColumn<FileInfo>[] = [
  { label: "Name", cell: (entry) => <Entry entry={entry} /> },
  { label: "Path for jobs", cell: ({ path }) => <code className="dim selectable">files://{path}</code> },
  { label: "Size", numeric: true, cell: (entry) => (entry["is-folder"] ? "–" : formatBytes(entry.bytes)) },
  { label: "Modified", numeric: true, cell: (entry) => formatDateTime(entry["modified-at"]) },
];

export default function FilesPage({ folder }: { folder: string[] }) {
  usePageTitle(["Files", ...folder].join(" / "));
  const [hidden, setHidden] = useState(false);
  const found = useFolder(folder, hidden);
  const mayChange = useMay("developer");
  const upload = useUpload();
  const [naming, setNaming] = useState(false);
  const [doomed, setDoomed] = useState<FileInfo | null>(null);
  const [replacing, setReplacing] = useState<File[]>([]);

  const existing = (files: File[]) => files.map(({ name }) => name).filter((name) => found.data?.some((entry) => nameOf(entry) === name));
  const store = async (files: File[]) => {
    for (const file of files) await upload("PUT", pathOf("files", ...folder, file.name), file);
  };
  const take = (files: File[]) => (existing(files).length > 0 ? setReplacing(files) : void store(files));
  const dropped = (event: DragEvent) => {
    event.preventDefault();
    if (mayChange) take([...event.dataTransfer.files]);
  };

  const aside = (
    <>
      <Checkbox label="Show hidden" title="Names that begin with a dot: uploads in progress, and output that is not committed" checked={hidden}
        onChange={(event) => setHidden(event.currentTarget.checked)} />
      <ActionButton label="New directory" least="developer" onClick={() => setNaming(true)} />
      <UploadButton label="Upload files" multiple onFiles={take} />
    </>
  );
  const empty = <Notice title="No files here">{mayChange && "Drop files here to upload them. "}Jobs read and write them as files://{[...folder, "NAME"].join("/")}.</Notice>;
  return (
    <div onDragOver={(event) => event.preventDefault()} onDrop={dropped}>
      <div className="pagehead"><Trail folder={folder} /></div>
      <Panel title="In this directory" aside={aside} flush>
        <Shown of={found} what="The directory">
          {(entries) => <Table label="Files" columns={COLUMNS} rows={entries} rowKey={({ path }) => path}
            searchText={({ path }) => path} empty={empty}
            actions={mayChange ? (entry) => <RowButton label="Delete" of={nameOf(entry)} onClick={() => setDoomed(entry)} /> : undefined} />}
        </Shown>
        {found.hasNextPage && (
          <div className="more row">
            <span className="dim small">The directory has more entries.</span>
            <Button variant="default" loading={found.isFetchingNextPage} onClick={() => void found.fetchNextPage()}>List more</Button>
          </div>
        )}
      </Panel>
      {naming && <FolderDialog parent={folder} onClose={() => setNaming(false)} />}
      {doomed !== null && <DeleteDialog entry={doomed} onClose={() => setDoomed(null)} />}
      <ConfirmDialog opened={replacing.length > 0} title="Replace files?" confirm="Replace" danger onConfirm={() => void store(replacing)} onClose={() => setReplacing([])}>
        <p className="wrap-anywhere">The directory already contains <strong>{existing(replacing).join(", ")}</strong>.</p>
      </ConfirmDialog>
    </div>
  );
}

/** The folder's path, with links to the folders above it. */
function Trail({ folder }: { folder: string[] }) {
  const parts = ["files", ...folder];
  return (
    <h1 className="wrap-anywhere trail">
      {["Files", ...folder].map((name, at) => at === folder.length
        ? name
        : <Fragment key={at}><Link to={parts.slice(0, at + 1)}>{name}</Link> <span className="dim">/</span> </Fragment>)}
    </h1>
  );
}

function Entry({ entry }: { entry: FileInfo }) {
  const [name, path] = [nameOf(entry), entry.path.split("/")];
  return entry["is-folder"]
    ? <Link className="entry" to={["files", ...path]}><Icon name="folder" />{name}</Link>
    : <a className="entry" href={linkUrl(pathOf("files", ...path))} download={name} title="Download"><Icon name="file" />{name}</a>;
}

/** Page to upload, inspect and run bundles. */
import { useQueryClient } from "@tanstack/react-query";
import { keys } from "../../api/keys";
import { uploadBundle } from "../../api/operations";
import { useBundles } from "../../api/queries";
import type { BundleFile } from "../../api/types";
import { href, Link, navigate, type Route } from "../../router";
import { runOperation, showWarnings } from "../../ui/operation";
import { Panel } from "../../ui/parts";
import { Notice, Shown } from "../../ui/states";
import { usePageTitle } from "../../ui/usePageTitle";
import { BundleForm } from "./BundleForm";
import { BundleList } from "./BundleList";
import { ConnectorManual } from "./ConnectorManual";
import { DropZone } from "./DropZone";
import "./submit.css";

export default function SubmitPage({ route }: { route: Route }) {
  usePageTitle("Submit");
  const client = useQueryClient();
  const bundles = useBundles();
  const savepoint = route.query.get("savepoint");
  const choose = (id: string | null) => navigate(href(["submit"], { bundle: id, savepoint }), true);
  const upload = (files: File[]) => {
    const name = files.length === 1 ? files[0]?.name : `a bundle of ${files.length} files`;
    return runOperation({ going: `Uploading ${name}`, done: `${name} is uploaded`, failed: `${name} was not uploaded` }, async () => {
      const { id, warnings } = await uploadBundle(files);
      showWarnings("The upload has warnings", warnings);
      await client.invalidateQueries({ queryKey: keys.bundles });
      choose(id);
    });
  };
  return (
    <>
      <div className="pagehead"><h1>Submit a job</h1></div>
      <div className="submit">
        <div className="stack">
          <DropZone onFiles={upload} />
          <Panel title="Bundles" flush>
            <Shown of={bundles} what="Bundles">
              {({ files }) => files.length === 0
                ? <Notice title="No bundle is uploaded">Upload an app.py or app.js, or create a bundle with millrace build.</Notice>
                : <BundleList bundles={files} chosen={route.query.get("bundle")} onChoose={choose} />}
            </Shown>
          </Panel>
        </div>
        <div className="stack">
          <Chosen savepoint={savepoint} bundle={bundles.data?.files.find((bundle) => bundle.id === route.query.get("bundle"))} />
          <ConnectorManual />
        </div>
      </div>
    </>
  );
}

function Chosen({ bundle, savepoint }: { bundle: BundleFile | undefined; savepoint: string | null }) {
  if (bundle === undefined) {
    const text = savepoint === null
      ? "Its manifest, requested capabilities and graph are shown before anything runs."
      : <>Its job will start from {savepoint}. You can also <Link to={["sql"]} query={{ savepoint }}>start a script in SQL</Link> from there.</>;
    return <Panel title="Selected bundle"><Notice title="Choose a bundle">{text}</Notice></Panel>;
  }
  return <BundleForm key={`${bundle.id} ${savepoint}`} bundle={bundle} savepoint={savepoint ?? ""} />;
}
